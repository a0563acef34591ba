# Whether what works with earlier releases still works. Each release is built once (releases.py).
# The live tests that mix its programs with today's need that, so ctest runs it before them.
if(NOT WEFT_PROFILE STREQUAL "release" OR NOT TARGET weft_shared)
  return()
endif()

set(here "${CMAKE_CURRENT_SOURCE_DIR}")
# Labelled live, as the tests that need it: one run of ctest has them all. COST: it begins first.
weft_test(release_build LABEL live TIMEOUT 2400 COMMAND "${WEFT_PYTHON}" -B "${here}/releases.py")
set_tests_properties(release_build PROPERTIES FIXTURES_SETUP releases COST 100)
foreach(check releases planted)
  weft_test(release_abi_${check} LABEL live COMMAND "${WEFT_PYTHON}" -B "${here}/abi.py" ${check})
  set_tests_properties(release_abi_${check} PROPERTIES FIXTURES_REQUIRED releases)
endforeach()
weft_test(release_backup LABEL live TIMEOUT 300 COMMAND "${WEFT_PYTHON}" -B "${here}/backup.py")
set_tests_properties(release_backup PROPERTIES FIXTURES_REQUIRED releases)
