# The lints check the project's rules. Those that read only the sources need to run once, so only
# the release profile has them. The analyzers use the dev profile's compilation database.

if(NOT WEFT_PYTHON)
  message(STATUS "python3 is not installed: the lints are not run")
  return()
endif()
set(here "${CMAKE_CURRENT_SOURCE_DIR}")

if(WEFT_PROFILE STREQUAL "release")
  foreach(lint layers sizes banned pointers documents structure ownership planted)
    weft_test(lint_${lint} LABEL lint TIMEOUT 600 COMMAND "${WEFT_PYTHON}" -B "${here}/${lint}.py")
  endforeach()
  weft_test(lint_pictures LABEL lint COMMAND
    "${WEFT_PYTHON}" -B "${PROJECT_SOURCE_DIR}/docs/pictures/peers.py" --check)
  weft_test(lint_headers LABEL lint TIMEOUT 1500 COMMAND "${WEFT_PYTHON}" -B "${here}/headers.py")
  weft_test(lint_site LABEL lint TIMEOUT 600 COMMAND "${WEFT_PYTHON}" -B "${here}/manual_site.py")
  weft_test(lint_elf LABEL lint COMMAND
    "${WEFT_PYTHON}" -B "${here}/elf.py" --build "${CMAKE_BINARY_DIR}")
endif()
if(WEFT_PROFILE MATCHES "^(release|dev)$")
  weft_test(lint_symbols LABEL lint COMMAND
    "${WEFT_PYTHON}" -B "${here}/symbols.py" --build "${CMAKE_BINARY_DIR}")
endif()

# Format and static analysis: not part of the inner loop.
if(WEFT_PROFILE STREQUAL "dev")
  foreach(tool format tidy)
    weft_test(static_${tool} LABEL lint TIMEOUT 1500 COMMAND
      "${WEFT_PYTHON}" -B "${here}/static.py" ${tool} --build "${CMAKE_BINARY_DIR}")
    set_tests_properties(static_${tool} PROPERTIES COST 10) # longer than most others
  endforeach()
  # Only a release builds the archives' launcher. This target shows it to the analysers.
  file(GLOB archive_sources "${PROJECT_SOURCE_DIR}/packaging/archive/*.c")
  add_library(archive_launcher OBJECT EXCLUDE_FROM_ALL ${archive_sources})
  target_compile_definitions(archive_launcher PRIVATE _GNU_SOURCE LOADER="ld.so")
  # Live tests compile this file themselves, so it needs such a target too.
  add_library(load_symbols OBJECT EXCLUDE_FROM_ALL ../live/helpers/_load_symbols.c)
  # So do these, which their run.sh compiles.
  file(GLOB dispatch CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/examples/dispatch/*.c")
  add_library(example_dispatch OBJECT EXCLUDE_FROM_ALL ${dispatch})
  set_target_properties(example_dispatch PROPERTIES C_EXTENSIONS ON)
  target_link_libraries(example_dispatch PRIVATE weft_options weft_static)
  weft_test(static_shell LABEL lint COMMAND "${CMAKE_COMMAND}" -E chdir "${PROJECT_SOURCE_DIR}"
    shellcheck -x -s bash examples/packages.sh examples/quickstart.sh packaging/archive/build.sh
    tests/install/archive.sh tests/install/first_run.sh tests/needs.sh tests/timed.sh
    tests/suites/report.sh packaging/bridge/modules.sh examples/dispatch/run.sh
    tests/install/guest_root.sh tests/install/guest_services.sh packaging/toolchain.sh
    tests/install/stale_builds.sh tests/install/toolchain.sh tests/install/workflows.sh)
  weft_test(static_javascript LABEL lint TIMEOUT 1500 COMMAND
    "${WEFT_PYTHON}" -B "${here}/javascript.py" --build "${CMAKE_BINARY_DIR}")
  foreach(tool analyzer cppcheck)
    weft_test(static_${tool} LABEL lint SUITE long TIMEOUT 7200 COMMAND
      "${WEFT_PYTHON}" -B "${here}/static.py" ${tool} --build "${CMAKE_BINARY_DIR}")
  endforeach()
  weft_test(static_analyzer_full LABEL lint SUITE soak TIMEOUT 14400 ENVIRONMENT WEFT_SIZE=full
    COMMAND "${WEFT_PYTHON}" -B "${here}/static.py" analyzer --build "${CMAKE_BINARY_DIR}")
  set_tests_properties(static_analyzer_full PROPERTIES RUN_SERIAL TRUE COST 900)
  weft_test(static_planted LABEL lint TIMEOUT 120 COMMAND
    "${WEFT_PYTHON}" -B "${here}/static.py" planted --build "${CMAKE_BINARY_DIR}")
endif()

# Planted sanitizer failures: each must fail as the harness sees it, and by its own name.
function(weft_planted name says)
  add_executable(planted_${name} planted_${name}.c)
  set_target_properties(planted_${name} PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/tests")
  target_link_libraries(planted_${name} PRIVATE weft_options weft_posix ${ARGN})
  weft_test(planted_${name}_fails LABEL lint COMMAND planted_${name})
  set_tests_properties(planted_${name}_fails PROPERTIES WILL_FAIL TRUE)
  weft_test(planted_${name}_is_named LABEL lint COMMAND planted_${name})
  set_tests_properties(planted_${name}_is_named PROPERTIES
    FAIL_REGULAR_EXPRESSION "" PASS_REGULAR_EXPRESSION "${says}")
endfunction()

if(WEFT_PROFILE STREQUAL "dev")
  weft_planted(leak "LeakSanitizer: detected memory leaks" weft_runner)
  weft_planted(heap_overflow "AddressSanitizer: heap-buffer-overflow")
  weft_planted(signed_overflow "runtime error: signed integer overflow")
elseif(WEFT_PROFILE STREQUAL "tsan")
  weft_planted(race "ThreadSanitizer: data race")
  add_dependencies(live_programs planted_race)
endif()

# The target `references` regenerates the generated pages in docs/reference; the test compares them.
if(WEFT_PROFILE MATCHES "^(release|dev)$" AND TARGET weftd)
  add_executable(reference_data "${PROJECT_SOURCE_DIR}/packaging/reference_data.c")
  set_target_properties(reference_data PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/tests")
  target_link_libraries(reference_data PRIVATE
    weft_options weft_posix weft_daemon weft_mesh weft_proto)
  set(generate "${WEFT_PYTHON}" -B "${PROJECT_SOURCE_DIR}/packaging/references.py"
    "${CMAKE_RUNTIME_OUTPUT_DIRECTORY}" "$<TARGET_FILE:reference_data>")
  add_custom_target(references COMMAND ${generate} VERBATIM
    DEPENDS reference_data weftd weftctl weftbench weftsim $<TARGET_NAME_IF_EXISTS:weft-hooks>)
  if(WEFT_PROFILE STREQUAL "release")
    weft_test(lint_references LABEL lint COMMAND ${generate} --check)
  endif()
endif()
