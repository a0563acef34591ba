# One list of steps and results for all clients, on three real nodes. A client joins with a line
# here.
if(NOT WEFT_PROFILE MATCHES "^(release|dev)$" OR NOT TARGET weft_static OR NOT TARGET weftd)
  return()
endif()

# weft_conformance(client COMMAND.. [NEEDS need]): the command starts the client's runner.
function(weft_conformance client)
  cmake_parse_arguments(arg "" "NEEDS" "" ${ARGN})
  weft_test(conformance_${client} LABEL live NEEDS ${arg_NEEDS} COMMAND
    "${WEFT_PYTHON}" -B "${PROJECT_SOURCE_DIR}/tests/conformance/run.py" ${arg_UNPARSED_ARGUMENTS})
  if(WEFT_PROFILE STREQUAL "release" OR client STREQUAL "c")
    foreach(scenarios acks bursts moves)
      weft_test(conformance_${scenarios}_${client} LABEL live TIMEOUT 300 NEEDS ${arg_NEEDS} COMMAND
        "${CMAKE_COMMAND}" -E env WEFT_LANGUAGE=${client}
        "${WEFT_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/${scenarios}.py")
    endforeach()
  endif()
endfunction()

add_executable(conformance_runner runner.c runner_async.c runner_json.c runner_streams.c)
add_executable(conformance_service service.c)
target_link_libraries(conformance_service PRIVATE weft_options weft_posix weft_static)
set_target_properties(conformance_runner conformance_service PROPERTIES
  RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/tests")
target_link_libraries(conformance_runner PRIVATE weft_options weft_posix weft_static
  PkgConfig::CJSON)

weft_conformance(c "$<TARGET_FILE:conformance_runner>")
weft_conformance(python "${WEFT_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/runner.py" NEEDS python3)
if(WEFT_NODE)
  weft_conformance(javascript "${WEFT_NODE}" "${CMAKE_CURRENT_SOURCE_DIR}/runner.mjs" NEEDS nodejs)
endif()

if(WEFT_NODE AND WEFT_PROFILE STREQUAL "release")
  set(interruptions "${CMAKE_COMMAND}" -E env "WEFT_NODE=${WEFT_NODE}"
    "${WEFT_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/interruptions/run.py")
  weft_test(conformance_interruptions LABEL live TIMEOUT 400 NEEDS python3 COMMAND ${interruptions})
  weft_long_test(conformance_long_interruptions SUITE long LABEL live NEEDS python3
    COMMAND ${interruptions} --all)
endif()
