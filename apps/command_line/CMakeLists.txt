#hive::command_line : what the command lines of all programs have in common.
hive_library(command_line PRECOMPILED commands SOURCES command_line.cpp LINKS hive::base CLI11::CLI11)
