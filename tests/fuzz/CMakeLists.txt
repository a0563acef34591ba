# Each fuzz_NAME.c defines LLVMFuzzerTestOneInput. In every profile but one fuzz_NAME_replay feeds
# it the files of tests/fuzz/corpus/NAME/ as an ordinary test; in the fuzz profile fuzz_NAME is a
# libFuzzer program. In --long, its test tries a fixed sequence of mutations of that corpus, and
# fuzz_NAME_long fuzzes briefly from a random seed. In the soak, fuzz_NAME_long_full does so for
# WEFT_FUZZ_SECONDS. The target fuzzers builds them and what they need.

set(WEFT_FUZZ_SECONDS 120 CACHE STRING "How long each fuzz target runs in the soak")
file(GLOB sources CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/fuzz_*.c")
weft_existing(libraries weft_mesh weft_proto)
add_custom_target(fuzzers)

if(NOT WEFT_PROFILE STREQUAL "fuzz")
  add_library(fuzz_replay OBJECT replay.c)
  target_link_libraries(fuzz_replay PRIVATE weft_options weft_posix)
else()
  # The depth of the stack depends on its random alignment. As a coverage signal, it would make two
  # runs with the same seed keep different inputs.
  target_compile_options(weft_options INTERFACE -fno-sanitize-coverage=stack-depth)
endif()

# weft_fuzz_runs(variable name): how many mutations take a target a few seconds. Most inputs take
# microseconds, but those of targets that write files or build a node's tables take milliseconds.
function(weft_fuzz_runs variable name)
  set(runs 50000)
  if(name STREQUAL "session_file")
    set(runs 100)
  elseif(name MATCHES "^(block_file|log_merge|overrides|topics)$")
    set(runs 500)
  elseif(name MATCHES "^(jwt|mosquitto|role_limits|shared_merge|state_file)$")
    set(runs 5000)
  endif()
  set(${variable} ${runs} PARENT_SCOPE)
endfunction()

foreach(source IN LISTS sources)
  get_filename_component(target "${source}" NAME_WE)
  string(REGEX REPLACE "^fuzz_" "" name "${target}")
  set(corpus "${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name}")
  if(name STREQUAL "backup_shard") # the generated groups include durable operations
    set(corpus "${CMAKE_CURRENT_SOURCE_DIR}/corpus/groups")
  endif()
  set(more "")
  if(name MATCHES "^(backup_shard|block_file|jwt|http_.*|mqtt_.*)$"
      OR name MATCHES "^(proxy_header|role_limits|state_file|ws_parser)$")
    weft_existing(more weft_daemon)
  elseif(name STREQUAL "mosquitto")
    weft_existing(more weft_ctl weft_daemon)
  elseif(name MATCHES "^(response_stream|websocket)$")
    weft_existing(more weft_inside)
  elseif(name STREQUAL "hooks_headers")
    if(NOT TARGET weft_hooks) # it needs libcurl
      continue()
    endif()
    weft_existing(more weft_hooks weft_inside)
  endif()

  if(NOT WEFT_PROFILE STREQUAL "fuzz")
    add_executable(${target}_replay "${source}")
    set_target_properties(${target}_replay PROPERTIES
      RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/tests")
    target_link_libraries(${target}_replay PRIVATE
      weft_options weft_posix fuzz_replay ${more} ${libraries})
    weft_test(${target}_replay LABEL fuzz COMMAND ${target}_replay "${corpus}")
    continue()
  endif()

  add_executable(${target} "${source}")
  target_compile_options(${target} PRIVATE -fsanitize=fuzzer)
  target_link_options(${target} PRIVATE -fsanitize=fuzzer)
  target_link_libraries(${target} PRIVATE weft_options weft_posix ${more} ${libraries})
  add_dependencies(fuzzers ${target})
  set(run "${CMAKE_CURRENT_SOURCE_DIR}/run.sh")
  set(arguments "$<TARGET_FILE:${target}>" "${corpus}" "${CMAKE_BINARY_DIR}/fuzz/${name}")
  weft_fuzz_runs(runs ${name})
  weft_test(${target} LABEL fuzz SUITE long TIMEOUT 900 COMMAND "${run}" fixed ${arguments} ${runs})
  weft_test(${target}_long LABEL fuzz SUITE long TIMEOUT 900 COMMAND "${run}" fresh ${arguments} 10)
  math(EXPR timeout "${WEFT_FUZZ_SECONDS} + 600")
  weft_test(${target}_long_full LABEL fuzz SUITE soak TIMEOUT ${timeout}
    COMMAND "${run}" fresh ${arguments} ${WEFT_FUZZ_SECONDS})
  set_tests_properties(${target}_long_full PROPERTIES COST ${WEFT_FUZZ_SECONDS})
endforeach()
