#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"
#include "core/expr/json.hpp"

namespace hive::expr {

/// The payload's size is bounded, and filling it is paid for, so reading it is free.
inline result<value> read_process_payload(std::string_view payload) {
  budget cost;
  cost.work_left = ~std::uint64_t{0};
  return read_json(payload, cost);
}

/// The text of each element of `argv` or `interpreter`. Empty if `words` is not a list.
inline std::vector<std::string> words_of(const value& words) {
  std::vector<std::string> texts;
  if (!words.is_list()) return texts;
  for (const value& word : words.as_list()) texts.push_back(to_text(word));
  return texts;
}

}  // namespace hive::expr
