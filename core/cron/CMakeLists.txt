# hive::cron: when schedules fire: cron lines, time zones with their daylight saving, and every so long. Knows no clock.
hive_library(cron SOURCES calendar.cpp cron_line.cpp firings.cpp time_zone.cpp zone_files.cpp
  LINKS hive::base PRIVATE_LINKS absl::time)
target_compile_options(hive_cron PRIVATE -Wno-cpp)  # Abseil includes <ciso646>, which has a #warning
