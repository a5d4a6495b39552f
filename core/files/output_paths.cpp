#include "core/files/output_paths.hpp"

#include <string>
#include <utility>

#include "base/file_tree.hpp"
#include "base/glob_pattern.hpp"
#include "core/expr/json.hpp"
#include "core/expr/text_template.hpp"
#include "core/validation/file_fields.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

result<std::string> evaluate_output_path(const v1::OutputSpec& output, expr::scope& names, expr::budget& cost) {
  const auto parsed = expr::text_template::parse(output.path_template());
  if (!parsed) return parsed.failure();
  std::string path;
  for (const expr::text_template::part& part : parsed->parts()) {
    path += part.text;
    for (const expr::expression& embedded : part.embedded) {
      const auto value = embedded.evaluate(names, cost);
      if (!value) return value.failure();
      if (value->is_null() || value->is_list() || value->is_map())
        return error{errc::invalid_argument,
                     "a value in a path must be a string or a number, got " + std::string{value->type_name()},
                     {}};
      const std::string text = expr::to_text(*value);
      if (path.size() + text.size() > tree_path_bytes_max)
        return error{
            errc::invalid_argument, "the path is longer than " + std::to_string(tree_path_bytes_max) + " bytes", {}};
      path += output.is_glob() ? escape_glob(text) : text;
    }
  }
  if (auto normal = normalize_output_path(path, output.is_glob(), "path"); !normal)
    return without_own_name(normal.failure());
  return path;
}

}  // namespace

result<void> fill_output_paths(expr::scope& names, expr::budget& cost, v1::TaskSpec& spec) {
  for (v1::OutputSpec& output : *spec.mutable_outputs()) {
    if (output.path_template().empty()) continue;
    auto path = evaluate_output_path(output, names, cost);
    if (!path) return error{path.failure().code, path.failure().message, "outputs." + output.name()};
    output.set_path(*std::move(path));
  }
  return {};
}

}  // namespace hive::core
