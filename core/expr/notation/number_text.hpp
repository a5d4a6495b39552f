#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace hive::expr {

/// As ECMAScript's Number::toString writes it: the shortest digits that read back as the same number; 2 for 2.0, 1e+21,
/// 1e-7. `number` is finite.
std::string double_text(double number);

/// The nearest double of a decimal number with optional sign, fraction and exponent. Empty if `text` as a whole is
/// none, or if it is beyond the largest double.
std::optional<double> read_double(std::string_view text);

/// Digits with an optional minus that fit 64 bits.
std::optional<std::int64_t> read_integer(std::string_view text);

}  // namespace hive::expr
