#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "core/tables/table.hpp"
#include "tests/core/model/command_grammar.hpp"

// Release 1.0.0, which this file is also compiled against, has no such header.
#if __has_include("core/tables/worded_rows.hpp")
#include "core/tables/worded_rows.hpp"
#else
namespace hive::core {
inline std::string without_wording(table, std::string_view row) { return std::string{row}; }
}  // namespace hive::core
#endif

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

/// Adds every row of every table. From level 20 on, texts that hive words are left out, as in a member's own digest.
void add_tables(fnv_digest& digest, const core::table_reader& tables, std::uint32_t level);

/// The result of a fixed set of generated histories.
struct rules_fingerprint {
  std::uint64_t digest = 0;  // of the codes, ids and counts in all outcomes, and of the final tables
  std::set<v1::Command::BodyCase> succeeded;
  std::set<std::string> expression_errors;  // the distinct texts that failed steps have stored
  std::set<std::string> violations;         // found by the consistency check
};

/// Runs the histories of one rules level. Half of them first run at the lower levels, as an upgraded cluster has.
rules_fingerprint fingerprint_rules(command_grammar& grammar, std::uint32_t level);

}  // namespace hive::test
