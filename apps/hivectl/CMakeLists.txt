# hivectl: the command line. Its code is a library so that tests can call it.
file(GLOB command_sources CONFIGURE_DEPENDS */*.cpp)
hive_batch(apply commands)
hive_batch(arguments cluster definitions files limits output rerun)
hive_batch(export journal scale tasks views)
hive_batch(parameters results schedules webhooks)
hive_library(hivectl_commands PRECOMPILED commands SOURCES session.cpp ${command_sources}
  LINKS hive::client hive::cron hive::schema hive::config hive::gate hive::plan_files hive::dashboard CLI11::CLI11 nlohmann_json::nlohmann_json
  PRIVATE_LINKS hive::command_line hive::core hive::persistence hive::replication hive::migration libyaml::libyaml libcsv::libcsv hive::executor)
hive_program(hivectl PRECOMPILED commands SOURCES main.cpp LINKS hive::command_line hive::hivectl_commands)
target_compile_definitions(hivectl PRIVATE HIVE_VERSION="${PROJECT_VERSION}")
