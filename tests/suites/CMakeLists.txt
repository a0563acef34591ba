# Tests of the suites themselves: their labels, the shards of the soak, and the report.
if(WEFT_PYTHON AND WEFT_PROFILE STREQUAL "release")
  weft_test(lint_suites LABEL lint TIMEOUT 600
    COMMAND "${WEFT_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/test_suites.py")
endif()
