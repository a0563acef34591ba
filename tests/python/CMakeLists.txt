# Tests of the Python client that need no node, and its lints. They do not depend on the profile, so
# only the release profile has them. Those with nodes are in tests/live.
if(NOT WEFT_PYTHON)
  message(STATUS "python3 is not installed: the Python client is not tested")
  return()
endif()

if(WEFT_PROFILE STREQUAL "release")
  foreach(name tables wire_vectors) # they also run with a Python that is too old for the client
    weft_test(python_${name} LABEL unit COMMAND
      "${WEFT_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/${name}.py")
  endforeach()
  foreach(name units calls conflation control deltas emit grants logins messages retries rooms
      lifecycle websocket acknowledgement workers nested sending_ahead contexts streams hooks packs
      selector_index costs
      outcomes resends)
    weft_test(python_${name} LABEL unit NEEDS python3 COMMAND
      "${WEFT_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/${name}.py")
  endforeach()
  weft_test(python_lint LABEL lint TIMEOUT 1500 COMMAND
    "${WEFT_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/lint.py" --build "${CMAKE_BINARY_DIR}")
  weft_test(python_package LABEL install TIMEOUT 600 COMMAND
    bash "${CMAKE_CURRENT_SOURCE_DIR}/package.sh")
endif()
