#include "apps/hived/file_store/s3_access.hpp"

#include <catch2/catch.hpp>

using hive::apps::aws_endpoint;

TEST_CASE("an AWS region has standard endpoints, and other text has none") {
  CHECK(aws_endpoint("s3", "eu-west-1") == "https://s3.eu-west-1.amazonaws.com");
  CHECK(aws_endpoint("sts", "us-gov-west-1") == "https://sts.us-gov-west-1.amazonaws.com");
  CHECK(aws_endpoint("s3", "cn-north-1") == "https://s3.cn-north-1.amazonaws.com.cn");
  for (const char* const region : {"", "auto", "fr-par", "eu-west-1/"}) CHECK(aws_endpoint("s3", region).empty());
}
