#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "core/expr/json.hpp"
#include "core/expr/process_template.hpp"
#include "tests/core/expr/map_scope.hpp"

namespace hive::test {

/// Replaces `@V` with `${{ v }}`, and `@Q` with `${{ quote(v) }}`.
inline std::string with_templates(std::string text) {
  for (std::size_t at = text.find('@'); at != std::string::npos; at = text.find('@', at + 1)) {
    if (text[at + 1] == 'V' || text[at + 1] == 'Q')
      text.replace(at, 2, text[at + 1] == 'V' ? "${{ v }}" : "${{ quote(v) }}");
  }
  return text;
}

inline std::string run_payload(const std::string& script) {
  return expr::write_json(expr::map{{"argv", expr::list{"bash", "-c", with_templates(script)}}});
}

/// Fills the payload as a step of a plan does.
inline result<std::string> fill_with(const std::string& payload, const std::string& value) {
  map_scope names{expr::write_json(expr::map{{"v", value}, {"shell", "bash"}})};
  expr::budget cost;
  return expr::fill_process_template(payload, names, cost);
}

/// Checks the payload as the submit of a plan does. `sample` has the type of `v`.
inline result<std::vector<expr::code_risk>> check_at_submit(const std::string& payload,
                                                            const expr::value& sample = "") {
  return expr::check_process_template(payload, [&](const auto&) { return sample; });
}

inline std::string script_of(const std::string& filled) {
  expr::budget cost;
  return expr::read_json(filled, cost)->member("argv").as_list().back().as_string();
}

}  // namespace hive::test
