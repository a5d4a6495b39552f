#include "core/explain/explain_expressions.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include "base/utf8.hpp"
#include "core/expr/expression.hpp"
#include "core/expr/json.hpp"
#include "core/expr/json_template.hpp"
#include "core/expr/process_template.hpp"
#include "core/expr/text_template.hpp"
#include "core/plan_validation/step_rules.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/plan_scope.hpp"

namespace hive::core::views {
namespace {

constexpr std::size_t value_bytes_max = 1024;
constexpr std::size_t name_value_bytes_max = 256;
constexpr int names_max = 50;

using references = std::vector<std::vector<std::string>>;

std::string cut(const std::string& text, std::size_t bytes_max) {
  return text.size() <= bytes_max ? text : std::string{cut_utf8(text, bytes_max - 3)} + "...";
}

/// As it is written in an expression: steps['flip-coin'].output.
std::string write_path(const std::vector<std::string>& path) {
  std::string text;
  for (const std::string& part : path) {
    const bool is_plain = std::all_of(part.begin(), part.end(), [](char one) {
      return (one >= 'a' && one <= 'z') || (one >= 'A' && one <= 'Z') || (one >= '0' && one <= '9') || one == '_';
    });
    const bool is_number = !part.empty() && part.front() >= '0' && part.front() <= '9';
    if (text.empty() || (is_plain && !is_number && !part.empty())) {
      text += (text.empty() ? "" : ".") + part;
    } else {
      text += "[" + expr::write_json(expr::value{part}) + "]";
    }
  }
  return text;
}

class explainer {
 public:
  explainer(plan_scope& scope, v1::ExplainTaskResponse& answer) : scope_(scope), answer_(answer) {}

  void add_expression(const char* field, const std::string& source) {
    if (source.empty()) return;
    v1::ExplainedExpression& one = add(field, source);
    const auto parsed = expr::expression::parse(source);
    if (!parsed) return one.set_failure(parsed.failure().message);
    name_all(parsed->references(), one);
    expr::budget cost;
    set_value(parsed->evaluate(scope_, cost), one);
  }

  void add_text(const char* field, const std::string& source) {
    const auto parsed = expr::text_template::parse(source);
    if (!parsed || !parsed->has_expressions()) return;
    v1::ExplainedExpression& one = add(field, source);
    name_all(parsed->references(), one);
    expr::budget cost;
    set_value(parsed->evaluate(scope_, cost), one);
  }

  /// `stored`: the filled text, if only the rules can make it.
  void add_json(const char* field, const std::string& source, bool is_process = false, const std::string& stored = {}) {
    if (source.find("${{") == std::string::npos) return;
    v1::ExplainedExpression& one = add(field, source);
    if (const auto found = expr::check_json_template(source)) name_all(*found, one);
    const auto filled = stored.empty() ? fill(source, is_process) : result<std::string>{stored};
    if (filled) {
      one.set_value(cut(*filled, value_bytes_max));
    } else {
      one.set_failure(filled.failure().message);
    }
  }

 private:
  result<std::string> fill(const std::string& source, bool is_process) {
    expr::budget cost;
    if (!is_process) return expr::fill_json_template(source, scope_, cost);
    return expr::fill_process_template(source, scope_, cost);
  }

  v1::ExplainedExpression& add(const char* field, const std::string& source) {
    v1::ExplainedExpression& one = *answer_.add_expressions();
    one.set_field(field);
    one.set_expression(cut(source, value_bytes_max));
    return one;
  }

  static void set_value(const result<expr::value>& value, v1::ExplainedExpression& one) {
    if (value) {
      one.set_value(cut(expr::write_json(*value), value_bytes_max));
    } else {
      one.set_failure(value.failure().message);
    }
  }

  void name_all(const references& paths, v1::ExplainedExpression& one) {
    for (const auto& path : paths) {
      if (one.names_size() == names_max) return;
      const std::string text = write_path(path);
      const auto parsed = expr::expression::parse(text);
      expr::budget cost;
      const auto value = parsed ? parsed->evaluate(scope_, cost) : result<expr::value>{parsed.failure()};
      v1::ExplainedExpression::Name& name = *one.add_names();
      name.set_name(text);
      if (value) name.set_value(cut(expr::write_json(*value), name_value_bytes_max));
    }
  }

  plan_scope& scope_;
  v1::ExplainTaskResponse& answer_;
};

void explain_items(explainer& to, const v1::FanOut& fan_out) {
  to.add_json("foreach", fan_out.items());
  for (const auto& axis : fan_out.axes()) to.add_json("foreach", axis.values());
  to.add_json("exclude", fan_out.exclude());
  to.add_json("include", fan_out.include());
}

}  // namespace

void explain_expressions(const table_reader& tables, task_id id, const v1::TaskStatus& status, std::int64_t now_unix_ms,
                         v1::ExplainTaskResponse& answer) {
  const auto plan_spec = read_plan(tables, status.plan_id());
  const auto plan_status = read_plan_status(tables, status.plan_id());
  const auto step = read_step(tables, status.plan_id(), status.step_index());
  const auto spec = read_spec(tables, id.value);
  if (!plan_spec || !plan_status || !step || !spec) return;
  plan_scope scope{tables, {plan_id{status.plan_id()}, *plan_spec, *plan_status}, now_unix_ms, nullptr};
  explainer to{scope, answer};
  to.add_expression("if", step->condition());
  // Before it is filled in the spec itself has the templates.
  const bool is_filled = step->has_made_from() && !is_item(status);
  explain_items(to, spec->fan_out());
  if (is_item(status)) {
    const auto array = read_record<v1::Array>(tables, table::array, key{}.u64(status.array_id()));
    const auto index = static_cast<std::uint32_t>(id.value - status.array_id());
    if (array) scope.name_item(item_reader{tables, status.array_id(), *array}.at(index), index, status.array_id());
  }
  if (!status.is_array()) {
    to.add_expression("allow_failure", step->failure_condition());
    for (const auto& [name, text] : templates_of(step->placement())) to.add_text(name, *text);
  }
  if (step->has_templates() && !status.is_array()) {
    const auto array_spec = is_item(status) ? read_shared_spec(tables, status.array_id()) : std::nullopt;
    const v1::TaskSpec& made_from = is_filled ? step->made_from() : array_spec ? *array_spec : *spec;
    to.add_text("title", made_from.title());
    for (const std::string& name : made_from.required_capabilities()) to.add_text("requires", name);
    for (const requirement_map& map : requirement_maps) {
      for (const v1::Label& label : (made_from.*map.read)()) to.add_text(map.key, label.value());
    }
    const bool is_process = spec->type() == "process";
    const bool has_paths = is_process && spec->payload() != made_from.payload();
    to.add_json("payload", made_from.payload(), is_process, has_paths ? spec->payload() : "");
  }
  if (status.attempt() == 0) return;
  scope.name_attempt(status, id);
  to.add_expression("until", step->repeat().until());
  to.add_expression("retry.when", step->retry_condition());
}

}  // namespace hive::core::views
