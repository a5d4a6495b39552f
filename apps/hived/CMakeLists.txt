# All but its main file, which knows the version: the tests have a hived of another one.
hive_library(hived_parts PRECOMPILED actors SOURCES certificate_watch.cpp descriptors.cpp disk_failures.cpp ending.cpp history_watch.cpp last_backup_file.cpp listener.cpp membership.cpp notify.cpp pages.cpp senders.cpp web.cpp
             LINKS hive::actors hive::peer_connections hive::gateway hive::oidc hive::outgoing hive::file_store hive::gate hive::config hive::metrics hive::persistence CLI11::CLI11 nlohmann_json::nlohmann_json)
hive_program(hived PRECOMPILED actors SOURCES hived.cpp LINKS hive::command_line hive::hived_parts)
target_compile_definitions(hived PRIVATE HIVE_VERSION="${PROJECT_VERSION}")
