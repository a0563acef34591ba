# libweft, the client library: proto/, client/lib/ and the key files of common/ as one shared and
# one static library. Needs libzmq and libsodium alone.
#
#     find_package(weft)                      an installed one: weft::weft is the shared library
#     FetchContent_MakeAvailable(weft)        built in another project: weft::weft is the static
#                                             library, or with BUILD_SHARED_LIBS the shared one

include("${CMAKE_CURRENT_LIST_DIR}/WeftOptions.cmake")
include("${CMAKE_CURRENT_LIST_DIR}/WeftTargets.cmake")

if(NOT PROJECT_IS_TOP_LEVEL)
  set_directory_properties(PROPERTIES EXCLUDE_FROM_ALL ON) # the other project builds what it links
endif()

# Its own prefix, and GLOBAL: another project may look for libzmq too, and links weft::weft.
find_package(PkgConfig REQUIRED)
pkg_check_modules(WEFT_ZMQ REQUIRED IMPORTED_TARGET GLOBAL libzmq)

# proto: bytes <-> structs; sees no more than ISO C. keys: key files, for nodes and for clients.
weft_library(weft_proto FROM proto)
set(WEFT_KEY_MODULES keyfile keystore text_file)
weft_library(weft_keys FROM common POSIX ONLY ${WEFT_KEY_MODULES}
  LINK weft_proto PkgConfig::WEFT_ZMQ)

file(GLOB_RECURSE WEFT_CLIENT_SOURCES CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/client/lib/*.c")
file(GLOB WEFT_HEADERS CONFIGURE_DEPENDS
  "${PROJECT_SOURCE_DIR}/client/weft.h" "${PROJECT_SOURCE_DIR}/client/weft_*.h")
if(NOT WEFT_CLIENT_SOURCES OR NOT TARGET weft_proto)
  return()
endif()
# A folder with the public headers alone: the others have names that a program may use itself.
foreach(header IN LISTS WEFT_HEADERS)
  file(COPY "${header}" DESTINATION "${PROJECT_BINARY_DIR}/include")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${header}")
endforeach()

weft_objects(weft_client SOURCES ${WEFT_CLIENT_SOURCES} POSIX
  LINK PkgConfig::WEFT_ZMQ DEFINE WEFT_BUILDING)
# A callback in C++ may throw. The exception passes through libweft, which keeps its place.
target_compile_options(weft_client_objects PRIVATE -fexceptions)
# The check of the binary interface (tests/release/) reads the types of the public functions.
set_target_properties(weft_client_objects PROPERTIES WEFT_TYPES_TOO ON)

add_library(weft_shared SHARED
  $<TARGET_OBJECTS:weft_client_objects> $<TARGET_OBJECTS:weft_keys_objects>
  $<TARGET_OBJECTS:weft_proto_objects>)
set_target_properties(weft_shared PROPERTIES OUTPUT_NAME weft EXPORT_NAME weft LINKER_LANGUAGE C
  VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR})
target_link_libraries(weft_shared PRIVATE weft_options PkgConfig::WEFT_ZMQ pthread m)

weft_merged_object(weft_merged $<TARGET_OBJECTS:weft_client_objects>
  $<TARGET_OBJECTS:weft_keys_objects> $<TARGET_OBJECTS:weft_proto_objects>)
add_library(weft_static STATIC ${weft_merged})
set_target_properties(weft_static PROPERTIES OUTPUT_NAME weft LINKER_LANGUAGE C)
target_link_libraries(weft_static PUBLIC PkgConfig::WEFT_ZMQ pthread m PRIVATE weft_options)
# make knows no rule for the objects of other targets: they must be there before.
add_dependencies(weft_static weft_client_objects weft_keys_objects weft_proto_objects)

foreach(library weft_shared weft_static)
  target_include_directories(${library} INTERFACE
    "$<BUILD_INTERFACE:${PROJECT_BINARY_DIR}/include>")
endforeach()
if(NOT PROJECT_IS_TOP_LEVEL)
  if(BUILD_SHARED_LIBS)
    add_library(weft::weft ALIAS weft_shared)
  else()
    add_library(weft::weft ALIAS weft_static)
  endif()
  return()
endif()

# ---- what is installed ----

install(TARGETS weft_shared EXPORT weft
  LIBRARY COMPONENT library NAMELINK_COMPONENT development
  INCLUDES DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}")
install(TARGETS weft_static ARCHIVE COMPONENT development)
install(FILES ${WEFT_HEADERS} TYPE INCLUDE COMPONENT development)

set(WEFT_CMAKE_FOLDER "${CMAKE_INSTALL_LIBDIR}/cmake/weft")
include(CMakePackageConfigHelpers)
write_basic_package_version_file("${PROJECT_BINARY_DIR}/weft-config-version.cmake"
  COMPATIBILITY SameMajorVersion)
install(FILES "${PROJECT_BINARY_DIR}/weft-config-version.cmake"
  DESTINATION "${WEFT_CMAKE_FOLDER}" COMPONENT development)
install(EXPORT weft NAMESPACE weft:: FILE weft-config.cmake
  DESTINATION "${WEFT_CMAKE_FOLDER}" COMPONENT development)

# weft.pc names its places from where it lies, so that an installed tree can be moved.
file(RELATIVE_PATH WEFT_PC_PREFIX "/${CMAKE_INSTALL_LIBDIR}/pkgconfig" "/")
configure_file(packaging/cmake/weft.pc.in weft.pc @ONLY)
install(FILES "${PROJECT_BINARY_DIR}/weft.pc"
  DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig" COMPONENT development)
