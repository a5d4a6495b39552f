#pragma once

#include <functional>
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
    entry made{std::string(route.substr(0, space)), split(route.substr(space + 1)), std::move(target)};
    for (auto& one : entries_) {
      if (one.method == made.method && one.parts == made.parts) {
        one = std::move(made);
        return;
      }
    }
    entries_.push_back(std::move(made));
  }

  /// `path` as it was sent; the fields are not decoded.
  [[nodiscard]] match find(std::string_view method, std::string_view path) const {
    match found;
    std::size_t literals_found = 0;
    const auto parts = split(path);
    for (const auto& one : entries_) {
      std::size_t literals = 0;
      path_fields fields;
      if (!fits(one.parts, parts, literals, fields)) continue;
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

  static std::vector<std::string> split(std::string_view path) {
    std::vector<std::string> parts;
    while (!path.empty()) {
      path.remove_prefix(1);  // the slash
      const auto end = path.find('/');
      parts.emplace_back(path.substr(0, end));
      path = end == std::string_view::npos ? std::string_view{} : path.substr(end);
    }
    return parts;
  }

  static bool fits(const std::vector<std::string>& wanted, const std::vector<std::string>& given, std::size_t& literals,
                   path_fields& fields) {
    if (wanted.size() != given.size()) return false;
    for (std::size_t i = 0; i < wanted.size(); ++i) {
      if (wanted[i].starts_with('{') && !given[i].empty()) {
        fields.emplace_back(wanted[i].substr(1, wanted[i].size() - 2), given[i]);
      } else if (wanted[i] == given[i]) {
        ++literals;
      } else {
        return false;
      }
    }
    return true;
  }

  std::vector<entry> entries_;
};

}  // namespace hive::gateway
