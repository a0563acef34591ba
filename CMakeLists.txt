# Builds whatever is in the folders: sources are found, not listed, so no file can be dead and a
# new file needs no edit here. A program's entry is the main.c of its folder; everything else in
# the folder is a library, so that unit tests can link it.

cmake_minimum_required(VERSION 4.4)
project(weft VERSION 0.9.0 DESCRIPTION "A leaderless session mesh" LANGUAGES C)

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
if(NOT PROJECT_IS_TOP_LEVEL)
  include(packaging/cmake/WeftLibrary.cmake)
  return()
endif()

set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/bin")
set(CMAKE_LIBRARY_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/lib")
set(CMAKE_ARCHIVE_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/lib")

option(WEFT_TESTS "Build the tests" ON)
set(WEFT_CRITERION OFF CACHE STRING
  "What runs the unit tests. ON: Criterion; OFF: tests/runner; AUTO: Criterion if it is installed")
option(WEFT_OPTIMIZE_CORE_ONLY "Compile the daemon, libweft and the tools with -O1" OFF)

include(GNUInstallDirs)
include(packaging/cmake/WeftLibrary.cmake)

pkg_check_modules(CZMQ REQUIRED IMPORTED_TARGET libczmq)
pkg_check_modules(CJSON REQUIRED IMPORTED_TARGET libcjson)
pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET libsodium)
pkg_check_modules(PCRE2 REQUIRED IMPORTED_TARGET libpcre2-8)
pkg_check_modules(SMARTCOLS REQUIRED IMPORTED_TARGET smartcols)
find_package(Threads REQUIRED)
find_package(OpenSSL 3 REQUIRED COMPONENTS Crypto SSL)

# common: utilities that several programs share. libweft links only the key files (weft_keys).
weft_library(weft_common FROM common POSIX WITHOUT ${WEFT_KEY_MODULES}
  LINK weft_proto PkgConfig::CJSON)

# mesh: the deterministic core. Like proto, it uses only ISO C.
weft_library(weft_mesh FROM mesh LINK weft_common weft_proto PkgConfig::PCRE2)

# daemon: all I/O.
include(packaging/cmake/WeftLlhttp.cmake)
include(packaging/cmake/WeftFiles.cmake)
weft_files(weft_web_files FOLDERS web examples TYPES html js css svg json)
weft_library(weft_daemon FROM daemon POSIX
  LINK weft_mesh weft_keys weft_proto PkgConfig::WEFT_ZMQ PkgConfig::CZMQ PkgConfig::CJSON
       PkgConfig::SODIUM OpenSSL::SSL OpenSSL::Crypto
       llhttp_parser weft_web_files Threads::Threads m)
weft_program(weftd FROM daemon LINK weft_daemon weft_mesh weft_keys weft_proto
  ACROSS weft_daemon weft_mesh weft_common weft_keys weft_proto)

# client: weftctl, weftbench and the examples, on top of libweft.
if(TARGET weft_client_objects)
  # weftctl, weftbench and the unit tests also use what programs of users never see.
  add_library(weft_inside STATIC
    $<TARGET_OBJECTS:weft_client_objects> $<TARGET_OBJECTS:weft_keys_objects>
    $<TARGET_OBJECTS:weft_proto_objects>)
  set_target_properties(weft_inside PROPERTIES LINKER_LANGUAGE C)
  target_include_directories(weft_inside INTERFACE "${PROJECT_SOURCE_DIR}/client")
  target_link_libraries(weft_inside PUBLIC PkgConfig::WEFT_ZMQ Threads::Threads m
    PRIVATE weft_options)

  # weftctl links the core to validate filters and shared configurations without a node.
  weft_library(weft_ctl FROM client/ctl POSIX
    LINK weft_inside weft_mesh PkgConfig::CJSON PkgConfig::SMARTCOLS PkgConfig::SODIUM)
  # It writes backups with the daemon's code, and loads OpenSSL only for `weftctl init`.
  target_sources(weft_ctl_objects PRIVATE
    daemon/storage/backup_file.c daemon/storage/block_file.c daemon/storage/disk.c)
  target_include_directories(weft_ctl_objects SYSTEM PRIVATE "${OPENSSL_INCLUDE_DIR}")
  weft_program(weftctl FROM client/ctl LINK weft_ctl weft_inside)

  # weft-hooks posts to web servers. It reads its configuration as nodes do.
  pkg_check_modules(CURL IMPORTED_TARGET libcurl>=7.81)
  if(CURL_FOUND)
    weft_library(weft_hooks FROM client/hooks POSIX
      LINK weft_inside weft_common PkgConfig::CURL PkgConfig::CJSON PkgConfig::SODIUM m)
    weft_program(weft-hooks FROM client/hooks LINK weft_hooks weft_inside)
    install(TARGETS weft-hooks RUNTIME COMPONENT hooks)
  else()
    message(STATUS "No weft-hooks: it needs libcurl 7.81 or later")
  endif()

  weft_library(weft_bench FROM bench POSIX LINK weft_inside weft_common PkgConfig::CJSON m)
  weft_program(weftbench FROM bench LINK weft_bench weft_inside
    ACROSS weft_bench weft_client weft_keys weft_proto)

  # examples: each file a program, built as a user would build it.
  file(GLOB examples CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/examples/*.c")
  foreach(source IN LISTS examples)
    cmake_path(GET source STEM name)
    string(REPLACE "_" "-" name "${name}")
    add_executable(example-${name} "${source}")
    set_target_properties(example-${name} PROPERTIES C_EXTENSIONS ON)
    target_link_libraries(example-${name} PRIVATE weft_options)
    if(NOT name STREQUAL "dealer") # it speaks the protocol itself
      target_link_libraries(example-${name} PRIVATE weft_static)
    endif()
    if(name MATCHES "^(dealer|zloop)$")
      target_link_libraries(example-${name} PRIVATE PkgConfig::CZMQ)
    endif()
  endforeach()
endif()

# weftsim: the deterministic simulator is a tool of its own, installed with the rest. It has one
# thread: under TSan there is nothing to see.
if(NOT WEFT_PROFILE STREQUAL "tsan")
  weft_library(weft_sim FROM tests/sim POSIX LINK weft_mesh m)
  target_sources(weft_sim PRIVATE daemon/base/stall.c) # simulated processes stop, too
  file(GLOB mqtt_sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/daemon/mqtt/*.c") # it has no I/O
  target_sources(weft_sim PRIVATE ${mqtt_sources} daemon/base/bytebuf.c)
  weft_program(weftsim FROM tests/sim LINK weft_sim weft_mesh)
  weft_knows_commit(weftsim)
endif()

# Tests spend their time in the core and the simulator. Elsewhere, -O2 takes longer to compile than
# it saves in a short run.
foreach(library daemon client ctl hooks bench)
  if(WEFT_OPTIMIZE_CORE_ONLY AND TARGET weft_${library}_objects)
    set_property(TARGET weft_${library}_objects APPEND PROPERTY COMPILE_OPTIONS -O1)
  endif()
endforeach()

foreach(program weftd weftctl weftbench weftsim)
  if(TARGET ${program})
    install(TARGETS ${program} RUNTIME COMPONENT programs)
  endif()
endforeach()
if(WEFT_PROFILE STREQUAL "release" AND TARGET weftctl)
  add_subdirectory(packaging)
endif()

if(WEFT_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
