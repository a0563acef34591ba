# One program per module: unit_proto holds tests/unit/proto/test_*.c, unit_mesh_requests those of
# tests/unit/mesh/requests, and so on. The folders mirror the sources. Files that are not test_*.c
# are helpers, linked into the module's program. Those of tests/unit/mesh, the test cluster, are
# linked into all below it. Tests are written for Criterion; tests/runner stands in for it,
# depending on WEFT_CRITERION.

set(runner "${PROJECT_SOURCE_DIR}/tests/runner")
add_library(weft_runner STATIC "${runner}/runner.c")
target_include_directories(weft_runner BEFORE PUBLIC "${runner}")
target_link_libraries(weft_runner PRIVATE weft_options weft_posix)
add_executable(runner_planted "${runner}/planted.c")
set_target_properties(runner_planted PROPERTIES
  RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/tests")
target_link_libraries(runner_planted PRIVATE weft_options weft_posix weft_runner)
weft_test(runner_planted LABEL unit COMMAND runner_planted -j8)
set_tests_properties(runner_planted PROPERTIES
  PASS_REGULAR_EXPRESSION "Tested: 11 \\| Failing: 8\n")

set(framework weft_runner)
if(WEFT_CRITERION STREQUAL "AUTO")
  pkg_check_modules(CRITERION IMPORTED_TARGET criterion)
elseif(WEFT_CRITERION)
  pkg_check_modules(CRITERION REQUIRED IMPORTED_TARGET criterion)
endif()
if(TARGET PkgConfig::CRITERION)
  add_library(criterion_tuning OBJECT "${runner}/criterion_tuning.c")
  target_link_libraries(criterion_tuning PRIVATE weft_options)
  set(framework PkgConfig::CRITERION criterion_tuning)
endif()

file(GLOB cluster CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/mesh/*.c")
list(FILTER cluster EXCLUDE REGEX "/test_")
add_library(unit_cluster OBJECT ${cluster})
target_link_libraries(unit_cluster PRIVATE weft_options weft_posix weft_mesh ${framework})
set_source_files_properties(${cluster} PROPERTIES COMPILE_OPTIONS "-O1;-fno-sanitize=undefined")

option(WEFT_UNITS_ONCE "Leave the unit tests that CI runs in another profile to the soak" OFF)

# weft_unit(room LINK libraries [JOBS number]): JOBS where most of a test's time is waiting.
function(weft_unit room)
  cmake_parse_arguments(arg "" "JOBS" "LINK" ${ARGN})
  if(NOT arg_JOBS)
    set(arg_JOBS 1)
  endif()
  # The other rooms have no threads: under TSan only the daemon has something to say.
  if(WEFT_PROFILE STREQUAL "tsan" AND NOT room STREQUAL "daemon")
    return()
  endif()
  set(recurse _RECURSE)
  set(patterns "${CMAKE_CURRENT_SOURCE_DIR}/${room}/*.c")
  if(room STREQUAL "mesh")
    set(recurse "")
    list(APPEND patterns "${CMAKE_CURRENT_SOURCE_DIR}/mesh/loop/*.c")
  endif()
  file(GLOB${recurse} sources CONFIGURE_DEPENDS ${patterns})
  if(NOT sources)
    return()
  endif()
  list(REMOVE_ITEM sources ${cluster})
  if(room STREQUAL "client")
    list(FILTER sources EXCLUDE REGEX "/client/hooks/") # a program of its own
  endif()
  string(REPLACE "/" "_" name "unit_${room}")
  weft_existing(libraries ${arg_LINK})
  add_executable(${name} ${sources})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/tests")
  target_compile_definitions(${name} PRIVATE WEFT_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
  # The tests' own code is built for the builder's time: what they judge keeps its profile's flags.
  # Criterion's macros are large; optimising and checking them took a third of a build. Blocks and
  # arrays of the tests stay under ASan's eye: what they judge is handed them. Helpers are worlds
  # that the tests run in: they are optimised.
  set(worlds ${sources})
  list(FILTER worlds EXCLUDE REGEX "/test_")
  set_source_files_properties(${sources} PROPERTIES COMPILE_OPTIONS
    "-O0;-U_FORTIFY_SOURCE;-fno-sanitize=undefined")
  set_source_files_properties(${worlds} PROPERTIES COMPILE_OPTIONS "-O1;-fno-sanitize=undefined")
  target_link_libraries(${name} PRIVATE weft_options weft_posix ${libraries} ${framework})
  # CI runs each program in one profile, and leaves the other to the soak. That is the one with
  # sanitizers, except for the two programs that take over three minutes with them.
  set(ci_profile dev)
  if(name MATCHES "^unit_mesh_(durable|topics)$")
    set(ci_profile release)
  endif()
  set(suite "")
  if(WEFT_UNITS_ONCE AND WEFT_PROFILE MATCHES "^(dev|release)$"
     AND NOT WEFT_PROFILE STREQUAL ci_profile)
    set(suite SUITE soak)
    set_target_properties(${name} PROPERTIES EXCLUDE_FROM_ALL TRUE)
    add_dependencies(soak_programs ${name})
  endif()
  # The limit ends what hangs. It is long: the whole run lets others go before these tests.
  weft_test(${name} LABEL unit TIMEOUT 600 ${suite} COMMAND ${name} -j${arg_JOBS} --timeout 60)
endfunction()

weft_unit(proto LINK weft_proto PkgConfig::CJSON)
weft_unit(common LINK weft_common weft_keys PkgConfig::CZMQ PkgConfig::SODIUM)
foreach(room "" /auth /base /commands /directory /durable
             /emit /events /failover /filter /membership /node
    /grants /presence /queue /replication /requests /service_base /sessions /shared_config
    /topics)
  weft_unit(mesh${room} LINK unit_cluster weft_mesh PkgConfig::CJSON)
endforeach()
if(TARGET unit_mesh_emit)
  set(writers mesh/topics/pubsub.c mesh/topics/messages.c mesh/topics/writers.c)
  target_sources(unit_mesh_emit PRIVATE mesh/topics/pubsub.c)
  target_sources(unit_mesh_commands PRIVATE ${writers} mesh/emit/emitters.c)
  target_sources(unit_mesh_durable PRIVATE ${writers} mesh/emit/emitters.c mesh/grants/grantees.c)
  target_sources(unit_mesh_service_base PRIVATE ${writers})
endif()
weft_unit(mesh/large LINK weft_mesh PkgConfig::CJSON)
if(TARGET unit_mesh_large) # with a test cluster of its own size
  target_sources(unit_mesh_large PRIVATE ${cluster} mesh/topics/pubsub.c mesh/emit/emitters.c
                                         mesh/durable/devices.c)
  target_compile_definitions(unit_mesh_large PRIVATE CLUSTER_SIZE=12)
endif()
weft_unit(daemon LINK weft_daemon JOBS 8)
weft_unit(client LINK weft_ctl weft_inside JOBS 8)
weft_unit(bench LINK weft_bench)
if(TARGET weft_sim)
  weft_unit(tests/sim LINK weft_sim)
endif()
if(TARGET weft_hooks)
  weft_unit(client/hooks LINK weft_hooks weft_inside)
endif()
