# Whether what works with the latest release still works. It is built once (releases.py). The live
# tests that mix its programs with today's need that, so ctest runs it before them.
if(NOT WEFT_PROFILE STREQUAL "release" OR NOT TARGET weft_shared)
  return()
endif()

set(here "${CMAKE_CURRENT_SOURCE_DIR}")
# These are labelled live, so that one run of ctest has them and the tests that need them. With
# their COST, the build starts first.
set(python LABEL live compatibility COMMAND "${WEFT_PYTHON}" -B)
weft_test(release_build TIMEOUT 2400 ${python} "${here}/releases.py")
set_tests_properties(release_build PROPERTIES FIXTURES_SETUP release COST 100)
weft_test(release_abi_releases ${python} "${here}/abi.py" releases)
weft_test(release_abi_planted ${python} "${here}/abi.py" planted)
weft_test(release_backup TIMEOUT 300 ${python} "${here}/backup.py")
weft_needs_fixture(release "^release_(abi|backup)")
