# The C++ tests of scripts/test --long. All others run only in the short run. ctest reads this file at each start.
#
#   long_only(PROGRAM PATTERN...)               the short run leaves these tests out
#   long_in_ci(PROGRAM PATTERN...)              the same, but CI runs them
#   shortened(PROGRAM NAME=VALUE PATTERN...)    the short run sets this variable, and the long run has the full size
#   sized(PROGRAM PATTERN...)                   the same for tests that call sized() from sized.hpp
#
# PATTERN is a regular expression for the names of test cases. One that matches nothing is an error.

function(set_matching program patterns)
  if(NOT DEFINED ${program}_TESTS)  # it is not built
    return()
  endif()
  if(NOT DEFINED ENV{HIVE_TEST_LENGTH})  # the full size, with rules that may be unoptimized
    set(timeout TIMEOUT 7200)
  endif()
  foreach(pattern IN LISTS patterns)
    set(names ${${program}_TESTS})
    list(FILTER names INCLUDE REGEX "${pattern}")
    if(NOT names)
      message(FATAL_ERROR "No test of ${program} matches '${pattern}'.")
    endif()
    # The cost makes them start first, so that no core idles at the end.
    set_tests_properties(${names} PROPERTIES COST 100 ${timeout} ${ARGN})
  endforeach()
endfunction()

function(long_only program)
  set_matching(${program} "${ARGN}" LABELS long)
endfunction()

function(long_in_ci program)
  set_matching(${program} "${ARGN}" LABELS long)
  set_matching(${program} "${ARGN}" LABELS compatibility)
endfunction()

function(shortened program setting)
  string(REGEX REPLACE "=.*" "" variable ${setting})
  if("$ENV{HIVE_TEST_LENGTH}" STREQUAL short AND NOT DEFINED ENV{${variable}})
    set(environment ENVIRONMENT ${setting})
  endif()
  set_matching(${program} "${ARGN}" LABELS shortened ${environment})
endfunction()

function(sized program)
  shortened(${program} HIVE_SMALL_SIZES=1 ${ARGN})
endfunction()

# More seeds and rounds.
sized(core_tests "a refused command and a replay leave" "a follower that restarts writes the same rows"
      "the rules of each level do what")
sized(persistence_tests "readers on other threads see whole" "the store behaves as ordered maps"
      "a table with sorted runs behaves as")
sized(smoke_tests "readers on other threads see whole")
sized(gateway_tests "whose link goes down while they register")
sized(plans_integration "a step gets the results of all items" "a long chain of steps")
sized(cluster_integration "kill -9 of the leader under load")
sized(work_integration "a run timeout ends after exactly")
shortened(actors_tests HIVE_PROPERTY_SEQUENCES=1 "members agree, and ")
shortened(core_tests HIVE_ARRAY_STORMS=2 "whatever is done to arrays")
shortened(core_tests HIVE_PLAN_STORMS=8 "whatever is done to a plan")
shortened(core_tests HIVE_STARVATION_SEEDS=1 "whole-worker tasks start within" "reservations follow from the tables")
shortened(core_tests HIVE_PROPERTY_SEQUENCES=20
          "random commands do what" "random plans end as" "random lives of schedules")
shortened(core_tests HIVE_PROPERTY_SEQUENCES=3 "random commands about" "an entity handles each message of a run")
shortened(core_tests HIVE_PROPERTY_SEQUENCES=1 "after a rule has thrown once" "ticks come to an end however")
shortened(core_tests HIVE_PROPERTY_SEQUENCES=1 "plans with equal steps and items" "random reports and commands")
shortened(expr_tests HIVE_PROPERTY_SEQUENCES=500 "random expressions mean" "broken expressions and templates")
shortened(shell_tests HIVE_PROPERTY_SEQUENCES=50 "no value runs a command" "bash gets every value literally")
shortened(storage_command_tests HIVE_FAULT_STRIDE=3 "a compaction that is killed")
shortened(storage_command_tests HIVE_FAULT_STRIDE=7 "a repair that loses power")
shortened(sub_plan_tests HIVE_PROPERTY_SEQUENCES=2 "random trees of sub-plans")
shortened(mixed_plan_tests HIVE_PROPERTY_SEQUENCES=4 "generated plans that mix")
shortened(replication_tests HIVE_SIMULATION_SEEDS=120 "life: ")
shortened(gate_tests HIVE_FUZZ_INPUTS=10000 "no hostile input gets")
shortened(http_integration HIVE_FUZZ_CONNECTIONS=50 "hostile frames after a good handshake")
shortened(plans_integration HIVE_FAN_OUT_ITEMS=10000 "a large fan-out of which")
shortened(work_integration HIVE_DURABILITY_ROUNDS=3 "completed twice over kill -9")
shortened(work_integration HIVE_POWER_CUTS=3 "completed twice over power cuts")

# Compatibility with earlier releases.
long_in_ci(core_tests "every command and every expression error" "write at each level what they always did")
set_matching(core_tests "the rules of each level do what" LABELS compatibility)
long_in_ci(core_tests "offers lease the same tasks as rules")
long_in_ci(replication_tests "converted members agree")
long_in_ci(recorded_tests "at different points of the log" "whichever member leads" "killed cluster of release"
           "its first leader dies" "loses its power at any write of the conversion" "wherever it ends")
long_in_ci(cluster_integration "a node can go back until the rules are raised" "word an error differently")

# One scenario, repeated for every point of failure or seed.
long_only(actors_tests "a member that ends at any write or sync" "a follower has the tables of its leader")
long_only(core_tests
          "a node that begins anew after any command" "a machine that is reloaded all the time"
          "words every message differently" "every text in the digest" "the label index gives the same tasks"
          "a command whose rule throws is refused, and")
long_only(persistence_tests
          "ends at any write or sync of its storage" "a disk that is full from any write on"
          "overlays behave as ordered maps" "a flipped bit before the last batch")
long_only(replication_tests
          "a crash at any point of any" "the same seed gives" "stalled for long"
          "disk is emptied at any moment")
long_only(programs_integration "no option of hivectl takes" "every option of every command is used")
long_only(cluster_integration "at any write of cluster init" "acknowledged over power cuts")

# Large sizes.
long_only(core_tests
          "costs the same at every" "no command walks a whole plan" "no more work at ten times"
          "every parent waits for its children" "would look at very many tasks" "ten thousand keys that were used once"
          "a reservation ends when its task stops waiting")
long_only(sub_plan_tests "three nested arrays of a thousand" "a tree of sub-plans that exceeds the bound")
long_only(plans_integration
          "at most ten times the size of a plan's file" "less than 500 bytes for each small step"
          "what 20,000 steps left" "10,000 parallel steps" "more than 10,000 needs" "in the middle of an array")
long_only(programs_integration "SIGTERM during a check and a large upload")
long_only(work_integration "limited at one time, not in a lifetime")
long_only(http_integration "5,000 stalled connections" "a request that takes long to read")
long_only(cluster_integration "killed while they start items" "large payloads for a worker that does not read"
          "reserves of full followers" "loses its leader in every try" "a leader that the others contradict"
          "a cancel that outgrows the reserve" "a plan whose steps do not fit")

# Faults under sustained load, and waits for real timeouts.
long_only(cluster_integration
          "chaos: " "a follower with a slow link" "two members whose states differ"
          "a node whose disk is full does not stop" "are all killed at once" "replaced before anybody could tell"
          "a leader with a slow disk hands over" "a stray file moves the leader" "a stray file purges nothing")
long_only(faults_integration "a leader whose data file takes nothing"
          "under a real Prometheus" "a disk that hangs is an urgent")
long_only(http_integration "each part of a request to the HTTP API has its time")

# Its leader must keep its term with only one healthy follower, which the load of other tests can stall for too long.
set_matching(cluster_integration "a follower with a slow link" RUN_SERIAL TRUE)
# The early election is tried once, and needs followers that answer within 30 ms.
set_matching(cluster_integration "replaced before anybody could tell" RUN_SERIAL TRUE)
