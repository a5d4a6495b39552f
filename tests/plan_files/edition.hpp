#pragma once

#include <string>

/// Gives edition 2028 to the plans that tests write as text.
namespace hive::test {

/// Adds the edition to a plan file in YAML or JSON. Every line keeps its number, because error messages name lines.
inline std::string with_edition(std::string text) {
  const std::size_t first = text.find_first_not_of(" \n\xEF\xBB\xBF");  // past a byte order mark
  if (first != std::string::npos && text[first] == '{') return text.insert(first + 1, R"("edition": 2028, )");
  return text + (text.ends_with('\n') ? "" : "\n") + "edition: 2028\n";
}

/// Adds the flags of the edition to the `document` in the JSON text of a request.
inline std::string with_plan_flags(std::string request) {
  request.insert(
      request.find('{', request.find(R"("document")")) + 1,
      R"("is_strict": true, "has_guarded_steps": true, "has_hermetic_cache": true, "has_guarded_inputs": true, )");
  return request;
}

}  // namespace hive::test
