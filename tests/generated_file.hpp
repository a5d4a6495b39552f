#pragma once

#include <catch2/catch.hpp>
#include <cstdlib>
#include <fstream>
#include <string>

#include "tests/temporary_folder.hpp"

namespace hive::test {

/// Checks that a generated file has the expected content. With HIVE_UPDATE_GENERATED set, rewrites it first.
inline void check_generated(const std::string& path, const std::string& expected) {
  if (std::getenv("HIVE_UPDATE_GENERATED") != nullptr) std::ofstream(path, std::ios::binary) << expected;
  INFO(path + " is generated: run this test with HIVE_UPDATE_GENERATED=1 to rewrite it");
  CHECK(read_text(path) == expected);
}

}  // namespace hive::test
