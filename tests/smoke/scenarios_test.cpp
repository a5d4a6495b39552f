// Plays the scenario files of the rules and of Raft, which run in virtual time.
#include <catch2/catch.hpp>

#include "tests/core/scenarios/scenario.hpp"
#include "tests/replication/scenarios/driver_scenario.hpp"
#include "tests/scenario_files.hpp"

TEST_CASE("the rules end each scenario as it is written") {
  hive::test::check_scenarios(HIVE_SOURCE_FOLDER "/tests/core/scenarios", hive::core::play_scenario);
}

TEST_CASE("Raft ends each scenario as it is written") {
  hive::test::check_scenarios(HIVE_SOURCE_FOLDER "/tests/replication/scenarios",
                              hive::replication::testing::play_driver_scenario);
}
