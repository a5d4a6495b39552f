# hive::oidc: verifies the JWTs of OpenID Connect issuers, with cjose, and reads their keys through libcurl.
hive_library(oidc SOURCES claims.cpp issuers_file.cpp key_cache.cpp key_source.cpp signatures.cpp verifier.cpp
             LINKS hive::base hive::config hive::gate nlohmann_json::nlohmann_json
             PRIVATE_LINKS hive::outgoing cjose::cjose CURL::libcurl tomlplusplus::tomlplusplus)
