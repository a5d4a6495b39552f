# hive::metrics: every metric of a node, and the server of its pages. prometheus/ headers stay in the .cpp files.
hive_library(metrics SOURCES activity.cpp activity_file.cpp attempt_history.cpp duration_counts.cpp gzip.cpp node_probe.cpp
                             page_server.cpp scrape_families.cpp type_activity.cpp type_table.cpp version_marks.cpp
             LINKS hive::base hive::http
             PRIVATE_LINKS prometheus-cpp::core ZLIB::ZLIB Threads::Threads)
