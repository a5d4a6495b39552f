#pragma once

#include <string>
#include <string_view>

#include "base/text.hpp"

namespace hive {

/// A state or another keyword that a person typed, as hive spells it: in lower case, and "canceled" with one l.
inline std::string normal_word(std::string word) {
  word = to_lower(word);
  if (word == "cancelled" || word == "cancelling") word.erase(std::string_view{"cancel"}.size(), 1);
  return word;
}

}  // namespace hive
