# Each kind of test lives in a folder of its own, and is found there.

find_program(WEFT_PYTHON NAMES python3 PATHS /usr/bin NO_DEFAULT_PATH)
find_program(WEFT_NODE NAMES node nodejs)

# What a sanitizer prints must fail a test, whatever the exit code is.
set(WEFT_SANITIZER_OUTPUT
  "(Address|Leak|Thread|UndefinedBehavior)Sanitizer|runtime error:")
# A core's tables are megabytes. ASan clears the shadow of each by mapping it anew, and page faults
# are then a quarter of a simulation and of a test cluster's; written over, it stays.
set(WEFT_TEST_ENVIRONMENT
  "ASAN_OPTIONS=detect_leaks=1:exitcode=99:clear_shadow_mmap_threshold=1000000000"
  "LSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/lsan.supp"
  "UBSAN_OPTIONS=print_stacktrace=1"
  "TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/tsan.supp:exitcode=99"
  "WEFT_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}"
  "WEFT_SOURCE=${PROJECT_SOURCE_DIR}"
  "WEFT_BUILD=${CMAKE_BINARY_DIR}"
  "WEFT_NODE=${WEFT_NODE}"
  "WEFT_PYTHON=${WEFT_PYTHON}"
  "WEFT_PROFILE=${WEFT_PROFILE}")

# Where address randomisation kills TSan, tests run without it.
set(WEFT_RUN "")
if(WEFT_PROFILE STREQUAL "tsan")
  set(WEFT_RUN "${CMAKE_CURRENT_SOURCE_DIR}/tsan/run.sh")
  add_subdirectory(tsan)
endif()

# The quick suite has the unit tests and these, which need only the packages that run.sh installs
# first. The live tests cover the main features, and take little CPU time.
set(WEFT_QUICK_TESTS sim_smoke sim_repeat conformance_c conformance_javascript conformance_python
  live_cluster_join live_cluster_events live_requests_handlers live_requests_routing
  live_requests_chaos live_control_sessions live_control_filter_commands live_sessions_events
  live_sessions_takeovers live_bench_weftbench live_clients_command_line live_clients_javascript
  live_clients_library_messages live_config_shared_pushes live_http_api live_http_streams
  live_limits_rates live_logins_tokens live_mqtt_statements live_security_keys live_security_rights
  live_topics_values live_web_login)

# All live tests run in the release build. CI repeats those that match this expression with
# sanitizers, and leaves the others to the soak. ASan gets each main feature and all invalid input,
# and ThreadSanitizer a test for each kind of thread.
if(WEFT_PROFILE STREQUAL "tsan")
  string(JOIN "|" WEFT_SANITIZED_IN_CI planted_race_.* live_logins_authentication
    live_security_keys live_topics_file live_web_threads live_clients_library_workers)
else()
  string(JOIN "|" WEFT_SANITIZED_IN_CI ${WEFT_QUICK_TESTS} live_clients_python_rooms
    live_delivery_slow_reader live_elastic_draining live_examples_dispatch live_integrations_hooks
    live_security_tls live_sessions_resume live_topics_file ".*attack.*" ".*hostile.*")
endif()

# The target live_programs builds what the live tests of the quick suite run, so that they can start
# early. quick_programs adds the rest of that suite.
add_custom_target(live_programs)
add_dependencies(live_programs weftd weft_shared weft_static)
add_custom_target(quick_programs)
add_custom_target(soak_programs) # what only the soak runs, so that CI need not build it
add_dependencies(quick_programs live_programs)
if(WEFT_PROFILE STREQUAL "tsan") # run.sh takes the tools from the release build
  add_dependencies(live_programs tsan_probe)
elseif(WEFT_PYTHON AND NOT WEFT_PROFILE STREQUAL "fuzz")
  add_dependencies(live_programs weftctl weftbench conformance_runner)
  add_dependencies(quick_programs weftsim)
  if(TARGET weft-hooks)
    add_dependencies(quick_programs weft-hooks)
  endif()
endif()

# Live tests that download packages. All others get a network namespace of their own.
set(WEFT_ONLINE_TESTS live_logins_oidc live_clients_react live_logins_libraries_of_others
  live_mqtt_javascript live_mqtt_long_failover live_soak_long_scaling)

include(suites/registration.cmake)

set(kinds unit fuzz sim live release lint install web python conformance suites)
if(WEFT_PROFILE STREQUAL "fuzz")
  set(kinds fuzz)
elseif(WEFT_PROFILE STREQUAL "tsan")
  set(kinds unit live lint) # where there are threads
endif()
foreach(kind IN LISTS kinds)
  if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${kind}/CMakeLists.txt")
    add_subdirectory(${kind})
  endif()
endforeach()
