# The simulator's tests: each *.sh and *.py here is a test of its own (weft_scripts).
# Time limits are for what hangs: a minute or two of computing gets, in the whole run, what others
# leave of a core, and that took nine minutes once.

# weftsim_bugs is weftsim with the bugs of planted_bugs.txt, which its checkers must find. That
# takes too long with sanitizers, which have nothing to say about such bugs.
set(plant "${CMAKE_CURRENT_SOURCE_DIR}/_plant.py")
set(table "${CMAKE_CURRENT_SOURCE_DIR}/planted_bugs.txt")
if(WEFT_PYTHON AND WEFT_PROFILE STREQUAL "release")
  weft_test(sim_bug_table LABEL lint COMMAND "${WEFT_PYTHON}" -B "${plant}" check)
endif()

# weft_planted(copy arguments): _plant.py makes this source of weftsim_bugs from the arguments and
# from the files after DEPENDS.
function(weft_planted copy)
  cmake_parse_arguments(arg "" "" "DEPENDS" ${ARGN})
  set(copy "${CMAKE_CURRENT_BINARY_DIR}/planted/${copy}")
  add_custom_command(OUTPUT "${copy}"
    COMMAND "${WEFT_PYTHON}" -B "${plant}" ${arg_UNPARSED_ARGUMENTS} "${copy}"
    DEPENDS "${plant}" "${table}" ${arg_DEPENDS} VERBATIM)
  target_sources(weftsim_bugs PRIVATE "${copy}")
endfunction()

if(WEFT_PYTHON AND WEFT_PROFILE STREQUAL "release")
  # The copies take the place of the libraries' files.
  add_executable(weftsim_bugs main.c)
  weft_planted(planted.c names)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${table}")
  file(STRINGS "${table}" places REGEX "^in ")
  list(TRANSFORM places REPLACE "^in " "")
  list(REMOVE_DUPLICATES places)
  foreach(file IN LISTS places)
    weft_planted("${file}" copy "${file}" DEPENDS "${PROJECT_SOURCE_DIR}/${file}")
  endforeach()
  target_link_libraries(weftsim_bugs PRIVATE weft_options weft_posix weft_sim weft_mesh)
  weft_knows_commit(weftsim_bugs)
  weft_test(sim_checkers LABEL sim TIMEOUT 3600
    COMMAND bash "${CMAKE_CURRENT_SOURCE_DIR}/_planted.sh" --checkers)
  weft_long_test(sim_planted SUITE long LABEL sim
    COMMAND bash "${CMAKE_CURRENT_SOURCE_DIR}/_planted.sh" --rest)
endif()

if(TARGET weftsim AND WEFT_PROFILE MATCHES "^(dev|release)$")
  # The limit only ends what hangs. In a whole run they get what builds leave of the cores.
  if(TARGET weftsim_bugs)
    weft_scripts(sim TIMEOUT 3600)
    set_tests_properties(sim_seeds PROPERTIES COST 100) # begun last, it would end alone
    # The soak has the full number of fresh seeds in parts, which fit into its shards.
    foreach(part RANGE 1 8)
      weft_test(sim_long_seeds_${part} LABEL sim SUITE soak TIMEOUT 36000
        COMMAND "${WEFT_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/long_seeds.py" --seeds 12819)
      set_tests_properties(sim_long_seeds_${part} PROPERTIES RUN_SERIAL TRUE COST 1100)
    endforeach()
  else() # with sanitizers, only long_series.sh runs seeds.sh
    weft_scripts(sim TIMEOUT 3600 WITHOUT reports seeds)
    set_tests_properties(sim_long_seeds PROPERTIES COST 4000) # it runs fewer seeds here
  endif()
  set_tests_properties(sim_recorded PROPERTIES COST 100)
endif()
