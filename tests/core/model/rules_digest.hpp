#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "core/tables/table.hpp"
#include "tests/core/model/command_grammar.hpp"

namespace hive::test {

/// FNV-1a over a sequence of byte strings.
class fnv_digest {
 public:
  void add(std::string_view bytes) {
    for (const char byte : bytes) value_ = (value_ ^ static_cast<unsigned char>(byte)) * 1099511628211ULL;
    value_ = (value_ ^ bytes.size()) * 1099511628211ULL;
  }
  [[nodiscard]] std::uint64_t value() const { return value_; }

 private:
  std::uint64_t value_ = 14695981039346656037ULL;
};

/// Adds every row of every table. Texts that hive words are left out, as in a member's own digest.
void add_tables(fnv_digest& digest, const core::table_reader& tables);

/// The result of a fixed set of generated histories.
struct rules_fingerprint {
  std::uint64_t digest = 0;  // of the codes, ids and counts in all outcomes, and of the final tables
  std::set<v1::Command::BodyCase> succeeded;
  std::set<std::string> expression_errors;  // the distinct texts that failed steps have stored
  std::set<std::string> violations;         // found by the consistency check
};

/// Runs the histories of one rules level. Half of them first run at the level before it, as an upgraded cluster has.
rules_fingerprint fingerprint_rules(command_grammar& grammar, std::uint32_t level);

}  // namespace hive::test
