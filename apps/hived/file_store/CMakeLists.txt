# hive::s3: requests to S3 and web servers through libcurl. hive-worker uses it too.
hive_library(s3 SOURCES s3_access.cpp s3_credentials.cpp s3_http.cpp s3_xml.cpp
             LINKS hive::base hive::config PRIVATE_LINKS hive::outgoing CURL::libcurl pugixml::pugixml)
# hive::file_store: where a node keeps the pieces of files: a folder, or an S3 bucket.
hive_library(file_store SOURCES folder_store.cpp open_store.cpp s3_store.cpp LINKS hive::s3 PRIVATE_LINKS hive::persistence)
