#pragma once

#include <cstdint>

#include "base/count_text.hpp"
#include "base/text.hpp"
#include "core/expr/value.hpp"

namespace hive::expr {

/// The integer 10 for the double 10.0. Any other value is returned unchanged.
inline value as_count(const value& what) {
  if (!what.is_double()) return what;
  const auto whole = parse_number<std::int64_t>(without_zero_fraction(to_text(what)));
  return whole ? value{*whole} : what;
}

}  // namespace hive::expr
