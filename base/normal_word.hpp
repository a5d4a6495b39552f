#pragma once

#include <string>
#include <string_view>

namespace hive {

/// A state or another keyword that a person typed, as hive spells it: in lower case, and "canceled" with one l.
inline std::string normal_word(std::string word) {
  for (char& letter : word) {
    if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
  }
  if (word == "cancelled" || word == "cancelling") word.erase(std::string_view{"cancel"}.size(), 1);
  return word;
}

}  // namespace hive
