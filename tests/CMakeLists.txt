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

# The tests of a plain `tests/run.sh`, labelled quick: all that are labelled fast, and these. They
# cover each main feature on real processes and need only the packages that run.sh installs first.
set(WEFT_QUICK_TESTS sim_smoke sim_repeat conformance_c conformance_javascript conformance_python
  live_requests_chaos live_clients_command_line live_elastic_draining live_cluster_events
  live_control_filter_commands live_requests_handlers live_integrations_hooks live_http_api
  live_http_streams live_clients_javascript live_cluster_join live_security_keys
  live_clients_library_messages live_limits_rates live_clients_python_rooms live_requests_routing
  live_sessions_resume live_security_rights live_sessions_events live_control_sessions
  live_config_shared_pushes live_delivery_slow_reader live_sessions_takeovers live_security_tls
  live_logins_tokens live_topics_values live_topics_file live_web_login live_bench_weftbench
  live_mqtt_statements)
# Under ThreadSanitizer the label marks CI's short run instead: the planted race, and a test for
# each kind of thread.
if(WEFT_PROFILE STREQUAL "tsan")
  set(WEFT_QUICK_TESTS planted_race_fails planted_race_is_named live_logins_authentication
    live_security_keys live_topics_file live_web_threads live_clients_library_workers)
endif()

# The target quick_programs builds only what those tests run. weft_test adds the programs that are
# tests themselves; these are the ones that scripts use.
add_custom_target(quick_programs)
add_dependencies(quick_programs weftd weft_shared weft_static)
if(WEFT_PROFILE STREQUAL "tsan") # run.sh takes the tools from the release build
  add_dependencies(quick_programs tsan_probe)
elseif(WEFT_PYTHON AND NOT WEFT_PROFILE STREQUAL "fuzz")
  add_dependencies(quick_programs weftctl weftbench weftsim conformance_runner reference_data)
  if(TARGET weft-hooks)
    add_dependencies(quick_programs weft-hooks)
  endif()
endif()

# Live tests that download packages. All others get a network namespace of their own.
set(WEFT_ONLINE_TESTS live_logins_oidc live_clients_react live_logins_libraries_of_others
  live_mqtt_javascript live_mqtt_long_failover live_soak_long_scaling)

# weft_test(name LABEL labels COMMAND command... [TIMEOUT seconds] [NEEDS need])
# Exit code 77 means skipped. The test is also skipped if the system lacks its need (needs.sh).
function(weft_test name)
  cmake_parse_arguments(arg "" "TIMEOUT;NEEDS" "LABEL;COMMAND" ${ARGN})
  if(NOT arg_TIMEOUT)
    set(arg_TIMEOUT 120)
  endif()
  list(POP_FRONT arg_COMMAND first)
  if(name IN_LIST WEFT_QUICK_TESTS
     OR ("fast" IN_LIST arg_LABEL AND NOT WEFT_PROFILE STREQUAL "tsan"))
    list(APPEND arg_LABEL quick)
  endif()
  if(TARGET ${first})
    if("quick" IN_LIST arg_LABEL)
      add_dependencies(quick_programs ${first})
    endif()
    set(first "$<TARGET_FILE:${first}>")
  endif()
  set(environment ${WEFT_TEST_ENVIRONMENT})
  if(NOT "long" IN_LIST arg_LABEL) # Python would iterate over sets in another order in each run
    list(APPEND environment "PYTHONHASHSEED=1")
  endif()
  get_filename_component(build "${CMAKE_BINARY_DIR}" NAME)
  set(wrappers "${PROJECT_SOURCE_DIR}/tests/timed.sh" test "${build}/${name}")
  if(arg_NEEDS)
    list(APPEND wrappers "${PROJECT_SOURCE_DIR}/tests/needs.sh" ${arg_NEEDS})
  endif()
  if(name MATCHES "^(live|conformance)_" AND NOT name IN_LIST WEFT_ONLINE_TESTS)
    list(APPEND wrappers "${PROJECT_SOURCE_DIR}/tests/isolated.sh")
  endif()
  add_test(NAME ${name} COMMAND ${wrappers} ${WEFT_RUN} ${first} ${arg_COMMAND})
  set_tests_properties(${name} PROPERTIES
    LABELS "${arg_LABEL}" TIMEOUT ${arg_TIMEOUT} SKIP_RETURN_CODE 77
    ENVIRONMENT "${environment}"
    FAIL_REGULAR_EXPRESSION "${WEFT_SANITIZER_OUTPUT}")
endfunction()

# weft_scripts(kind TIMEOUT seconds [ONLY names] [WITHOUT names] [HEAVY names]): the scripts of a
# folder as tests, labelled with its kind: all, only some, or all without some. Those in JavaScript
# need Node.js. Those that load a core take two places of ctest's -j, and are begun first.
# The scripts named after LONG are labelled long instead, like those whose names begin with long_.
# With SUBDIRECTORIES, the script subject/name.py is the test subject_name, and it imports Python
# modules from helpers/. A name that matches no script is an error.
function(weft_scripts kind)
  cmake_parse_arguments(arg "SUBDIRECTORIES" "TIMEOUT" "ONLY;WITHOUT;HEAVY;LONG" ${ARGN})
  set(patterns *.sh *.py *.mjs)
  if(arg_SUBDIRECTORIES)
    list(APPEND patterns */*.sh */*.py */*.mjs)
  endif()
  file(GLOB scripts CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" ${patterns})
  set(unknown ${arg_ONLY} ${arg_WITHOUT} ${arg_HEAVY} ${arg_LONG})
  foreach(path IN LISTS scripts)
    set(script "${CMAKE_CURRENT_SOURCE_DIR}/${path}")
    get_filename_component(subject "${path}" DIRECTORY)
    get_filename_component(stem "${path}" NAME_WE)
    string(JOIN _ name ${subject} ${stem})
    list(REMOVE_ITEM unknown ${name})
    set(label ${kind})
    set(timeout ${arg_TIMEOUT})
    if(stem MATCHES "^_" OR name IN_LIST arg_WITHOUT)
      continue()
    elseif(arg_ONLY AND NOT name IN_LIST arg_ONLY)
      continue()
    elseif(stem MATCHES "^long_" OR name IN_LIST arg_LONG)
      set(label long)
      set(timeout 36000)
    endif()
    set(interpreter bash)
    set(need "")
    if(script MATCHES "\\.py$")
      set(interpreter "${WEFT_PYTHON}" -B)
    elseif(script MATCHES "\\.mjs$")
      if(NOT WEFT_NODE)
        continue()
      endif()
      set(interpreter "${WEFT_NODE}")
      set(need nodejs)
    endif()
    weft_test(${kind}_${name} LABEL ${label} TIMEOUT ${timeout} NEEDS ${need}
      COMMAND ${interpreter} "${script}")
    if(subject)
      set_property(TEST ${kind}_${name} APPEND PROPERTY ENVIRONMENT
        "PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}/helpers")
    endif()
    if(name IN_LIST arg_HEAVY)
      set_tests_properties(${kind}_${name} PROPERTIES PROCESSORS 2 COST 1)
    endif()
  endforeach()
  if(unknown)
    message(FATAL_ERROR "No script in tests/${kind} matches these names: ${unknown}")
  endif()
endfunction()

set(kinds unit fuzz sim live release lint install web python conformance)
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
