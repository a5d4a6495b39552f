# hive::outgoing: what a node sends to others than its peers: webhooks and traces, by libcurl.
find_package(CURL 7.85 REQUIRED)
hive_library(outgoing SOURCES address_rules.cpp http_poster.cpp sender.cpp LINKS hive::schema hive::gate PRIVATE_LINKS CURL::libcurl)
