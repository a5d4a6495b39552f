#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "core/expr/value.hpp"

// A number keeps the form in which it was written. JSON carries most forms (3.10, 123e45). The others (+49, .5) travel
// in a list beside the JSON.
namespace hive::expr {

/// A decimal number with an optional sign, fraction and exponent, of any size. It is spelled if `text` is not how hive
/// would write its value. Nothing if `text` is not a number.
std::optional<value> read_number(std::string_view text);

bool is_json_number(std::string_view text);

/// Whether it is a spelled number, or contains one.
bool has_spelled_number(const value& what);

/// Spellings, looked up by the value that they stand for.
class spellings {
 public:
  /// False if `text` is not a number.
  bool add(std::string_view text);

  /// `what`, in which each number with the value of a spelling is spelled so.
  [[nodiscard]] value applied_to(const value& what) const;

 private:
  std::map<std::int64_t, value> integers_;
  std::map<double, value> doubles_;
};

}  // namespace hive::expr
