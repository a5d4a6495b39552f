#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace hive::gateway {

/// Names in braces with what stood in their place.
using path_fields = std::vector<std::pair<std::string, std::string>>;

/// "GET /tasks/{task_id}/logs" for each of a number of targets. Literal parts win over names in braces.
template <class Target>
class route_table {
 public:
  struct match {
    const Target* target = nullptr;  // nullptr: nothing fits
    path_fields fields;
    std::vector<std::string> methods;  // that the path takes, if not this one
  };

  /// Replaces what has the same route.
  void add(std::string_view route, Target target) {
    const auto space = route.find(' ');
    const auto parts = split(route.substr(space + 1));
    entry made{std::string(route.substr(0, space)), {parts.begin(), parts.end()}, std::move(target)};
    auto& entries = by_length_[parts.size()];
    for (auto& one : entries) {
      if (one.method == made.method && one.parts == made.parts) {
        one = std::move(made);
        return;
      }
    }
    entries.push_back(std::move(made));
  }

  /// `path` as it was sent; the fields are not decoded.
  [[nodiscard]] match find(std::string_view method, std::string_view path) const {
    match found;
    std::size_t literals_found = 0;
    const auto parts = split(path);
    const auto entries = by_length_.find(parts.size());
    if (entries == by_length_.end()) return found;
    for (const auto& one : entries->second) {
      if (!std::equal(one.parts.begin(), one.parts.end(), parts.begin(), fits)) continue;
      path_fields fields = fields_of(one, parts);
      const std::size_t literals = parts.size() - fields.size();
      if (one.method != method) {
        found.methods.push_back(one.method);
      } else if (found.target == nullptr || literals > literals_found) {
        found.target = &one.target;
        found.fields = std::move(fields);
        literals_found = literals;
      }
    }
    return found;
  }

 private:
  struct entry {
    std::string method;
    std::vector<std::string> parts;
    Target target;
  };

  static std::vector<std::string_view> split(std::string_view path) {
    constexpr std::size_t usual_parts = 4;
    std::vector<std::string_view> parts;
    parts.reserve(usual_parts);
    while (!path.empty()) {
      path.remove_prefix(1);  // the slash
      const auto end = path.find('/');
      parts.emplace_back(path.substr(0, end));
      path = end == std::string_view::npos ? std::string_view{} : path.substr(end);
    }
    return parts;
  }

  static bool fits(std::string_view wanted, std::string_view given) {
    return wanted.starts_with('{') ? !given.empty() : wanted == given;
  }

  static path_fields fields_of(const entry& route, const std::vector<std::string_view>& given) {
    path_fields fields;
    for (std::size_t i = 0; i < given.size(); ++i) {
      const std::string_view wanted = route.parts[i];
      if (wanted.starts_with('{')) fields.emplace_back(wanted.substr(1, wanted.size() - 2), given[i]);
    }
    return fields;
  }

  std::map<std::size_t, std::vector<entry>> by_length_;  // by the number of parts
};

}  // namespace hive::gateway
