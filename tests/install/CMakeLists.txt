# What is installed must be usable by a stranger: outside the tree, with pkg-config, in C and C++.
# And on a bare machine, what installs the packages must keep its rules.
if(WEFT_PROFILE STREQUAL "release")
  weft_test(install_packages LABEL install COMMAND bash "${CMAKE_CURRENT_SOURCE_DIR}/packages.sh")
  weft_test(install_stale_builds LABEL install
    COMMAND bash "${CMAKE_CURRENT_SOURCE_DIR}/stale_builds.sh")
  weft_test(install_toolchain LABEL install
    COMMAND bash "${CMAKE_CURRENT_SOURCE_DIR}/toolchain.sh")
  weft_test(install_workflows LABEL install
    COMMAND bash "${CMAKE_CURRENT_SOURCE_DIR}/workflows.sh")
  weft_long_test(install_first_run SUITE soak LABEL install
    COMMAND bash "${CMAKE_CURRENT_SOURCE_DIR}/first_run.sh")
  if(TARGET weft_shared)
    weft_test(install_is_usable LABEL install COMMAND bash "${CMAKE_CURRENT_SOURCE_DIR}/run.sh")
    weft_test(install_with_cmake LABEL install TIMEOUT 300
      COMMAND bash "${CMAKE_CURRENT_SOURCE_DIR}/cmake.sh")
  endif()
  # Both may download Helm, and one waits for the other. Real nodes need the live tests' priority.
  weft_test(install_chart LABEL install live TIMEOUT 900
    COMMAND "${WEFT_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/chart.py")
  weft_test(install_containers LABEL install live TIMEOUT 900
    COMMAND "${WEFT_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/containers.py")
  weft_test(install_hosts LABEL install live TIMEOUT 600
    COMMAND "${WEFT_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/hosts.py")
  weft_test(install_fleet LABEL install live TIMEOUT 300
    COMMAND "${WEFT_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/fleet.py")
  weft_test(install_service_filter LABEL install COMMAND "${PROJECT_SOURCE_DIR}/tests/isolated.sh"
    "${WEFT_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/service_filter.py")
  weft_long_test(install_kubernetes SUITE long LABEL install live
    COMMAND "${WEFT_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/kubernetes.py")
  weft_needs_fixture(release "^install_kubernetes")
  if(TARGET weft_documents)
    weft_test(install_debian LABEL install TIMEOUT 300
      COMMAND bash "${CMAKE_CURRENT_SOURCE_DIR}/debian.sh")
    weft_long_test(install_machine SUITE long LABEL install live
      COMMAND bash "${CMAKE_CURRENT_SOURCE_DIR}/machine.sh")
    weft_long_test(install_guest SUITE soak LABEL install
      COMMAND "${WEFT_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/guest.py")
  endif()
endif()
