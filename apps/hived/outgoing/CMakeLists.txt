# hive::outgoing: what a node sends to others than its peers: webhooks, traces and the record of a founding, by libcurl.
hive_library(outgoing SOURCES address_rules.cpp founding_record.cpp http_poster.cpp sender.cpp span_exporter.cpp trust.cpp
             LINKS hive::schema hive::gate PRIVATE_LINKS CURL::libcurl nlohmann_json::nlohmann_json)
