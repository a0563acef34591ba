# weft_files(name FOLDERS folders TYPES endings): a library that holds all files of these folders
# with one of the endings, as the table that daemon/http/static_files.h declares.
function(weft_files name)
  cmake_parse_arguments(arg "" "" "FOLDERS;TYPES" ${ARGN})
  set(files "")
  foreach(folder IN LISTS arg_FOLDERS)
    foreach(type IN LISTS arg_TYPES)
      file(GLOB_RECURSE found CONFIGURE_DEPENDS RELATIVE "${PROJECT_SOURCE_DIR}"
        "${PROJECT_SOURCE_DIR}/${folder}/*.${type}")
      list(APPEND files ${found})
    endforeach()
  endforeach()
  list(FILTER files EXCLUDE REGEX "\\.d\\.ts$|/(tsconfig|package)\\.json$")
  # The chat has its own server, and holds node_modules once it is built.
  list(FILTER files EXCLUDE REGEX "^examples/chat/")
  # The bridge is not a page, and its folder holds node_modules and a site's configuration.
  list(FILTER files EXCLUDE REGEX "^examples/bridge/")
  list(FILTER files EXCLUDE REGEX "^examples/(dispatch|opentelemetry)/") # have no page either
  set(source "${CMAKE_BINARY_DIR}/${name}.c")
  set(paths ${files})
  list(TRANSFORM paths PREPEND "${PROJECT_SOURCE_DIR}/")
  add_custom_command(OUTPUT "${source}"
    COMMAND "${CMAKE_COMMAND}" -D "ROOT=${PROJECT_SOURCE_DIR}" -D "FILES=${files}"
      -D "SOURCE=${source}" -P "${PROJECT_SOURCE_DIR}/packaging/cmake/WeftFiles.cmake"
    DEPENDS ${paths} "${PROJECT_SOURCE_DIR}/packaging/cmake/WeftFiles.cmake" VERBATIM)
  add_library(${name} STATIC "${source}")
  target_link_libraries(${name} PRIVATE weft_options)
endfunction()

# As a script it writes that table.
if(CMAKE_SCRIPT_MODE_FILE)
  set(packed "${SOURCE}.gz")
  set(arrays "")
  set(rows "")
  set(number 0)
  foreach(file IN LISTS FILES)
    file(SHA256 "${ROOT}/${file}" hash)
    string(SUBSTRING "${hash}" 0 16 hash)
    string(APPEND arrays "static const unsigned char file_${number}[] = {\n"
      "#embed \"${ROOT}/${file}\"\n};\n")
    file(ARCHIVE_CREATE OUTPUT "${packed}" PATHS "${ROOT}/${file}" FORMAT raw COMPRESSION GZip)
    file(READ "${packed}" bytes HEX)
    # Without the time in its header, so that the same sources make the same program.
    string(SUBSTRING "${bytes}" 16 -1 bytes)
    string(PREPEND bytes "1f8b080000000000")
    string(REGEX REPLACE "(..)" "0x\\1," bytes "${bytes}")
    string(APPEND arrays "static const unsigned char packed_${number}[] = {${bytes}};\n")
    string(APPEND rows "    {\"${file}\", \"${hash}\", file_${number}, sizeof(file_${number}), "
      "packed_${number}, sizeof(packed_${number})},\n")
    math(EXPR number "${number} + 1")
  endforeach()
  file(REMOVE "${packed}")
  file(WRITE "${SOURCE}" "#include \"daemon/http/static_files.h\"\n\n${arrays}\n"
    "const struct static_file static_files[] = {\n${rows}    {NULL, NULL, NULL, 0, NULL, 0},\n};\n")
endif()
