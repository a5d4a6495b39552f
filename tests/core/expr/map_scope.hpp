#pragma once

#include <string>

#include "core/expr/expression.hpp"
#include "core/expr/json.hpp"

namespace hive::test {

/// Names from a map. A key may be several names with points between them: the longest one that fits answers. It
/// checks comparisons, as the scope of a plan does.
class map_scope final : public expr::scope {
 public:
  explicit map_scope(std::string_view json = "{}") {
    expr::budget cost;
    names_ = expr::read_json(json, cost).value();
  }

  result<found> find(std::span<const std::string> path, expr::budget& /*cost*/) override {
    for (std::size_t used = path.size(); used > 0; --used) {
      std::string name = path[0];
      for (std::size_t i = 1; i < used; ++i) name += "." + path[i];
      const auto known = names_.as_map().find(name);
      if (known != names_.as_map().end()) return found{known->second, used};
    }
    return error{errc::not_found, "there is no name '" + path[0] + "'", {}};
  }
  [[nodiscard]] bool checks_comparisons() const override { return true; }

 private:
  expr::value names_;
};

/// What comes out as JSON, or the error: "invalid_argument: column 3: ...".
inline std::string evaluated(std::string_view source, std::string_view names = "{}") {
  const auto parsed = expr::expression::parse(source);
  if (!parsed) return to_string(parsed.failure());
  map_scope scope{names};
  expr::budget cost;
  const auto what = parsed->evaluate(scope, cost);
  return what ? expr::write_json(*what) : to_string(what.failure());
}

}  // namespace hive::test
