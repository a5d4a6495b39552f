# hive::executor: runs one process a task, bounded in time, output and offspring.
file(GLOB executor_sources CONFIGURE_DEPENDS *.cpp guardian/*.cpp resources/*.cpp)
hive_batch(guardian resources)
hive_library(executor SOURCES ${executor_sources}
  LINKS hive::base Threads::Threads PRIVATE_LINKS nlohmann_json::nlohmann_json)
