#pragma once

#include <memory>
#include <string>

#include "apps/hived/file_store/s3_credentials.hpp"
#include "config/config.hpp"

namespace hive::apps {

/// How to reach an S3 server, and to sign requests for it.
struct s3_access {
  std::string endpoint;  // without a slash at the end
  std::string region;
  s3_route route;
  std::unique_ptr<s3_credentials> credentials;  // null: requests are not signed
};

/// The standard URL of an AWS service, such as "s3" or "sts". Empty if `region` is not like `eu-west-1`.
std::string aws_endpoint(const std::string& service, const std::string& region);

/// Reads the S3 settings of the section [files]. AWS_* environment variables fill in those that are empty, unless both
/// the endpoint and the keys file are set. Sends nothing. invalid_argument names the setting or variable.
/// A file store needs keys and an endpoint. Other uses need no keys, and default to the endpoints of a given region.
result<s3_access> open_s3_access(const config::node_config& settings, bool is_file_store);

}  // namespace hive::apps
