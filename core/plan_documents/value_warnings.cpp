#include "core/plan_documents/value_warnings.hpp"

#include <algorithm>
#include <cstdint>
#include <span>
#include <utility>

#include "core/expr/file_value.hpp"
#include "core/expr/json.hpp"
#include "core/expr/json_template.hpp"
#include "core/expr/strict_shell.hpp"
#include "core/expr/text_template.hpp"
#include "core/plan_validation/sub_plan_rules.hpp"
#include "core/records/folder_items.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// Null unless `values` is a list with elements.
expr::value first_in_list(const expr::value& values) {
  return values.is_list() && !values.as_list().empty() ? values.as_list().front() : expr::value{};
}

/// A step, with what is known before its plan runs. Unknown values are null.
struct tried_step {
  std::string name;
  expr::value arguments;
  expr::value item;
};

/// The scope for one evaluation.
class trial_scope : public expr::scope {
 public:
  trial_scope(const tried_step& step, bool checks_columns) : step_(step), checks_columns_(checks_columns) {}

  result<found> find(std::span<const std::string> path, expr::budget& /*cost*/) override {
    if (path[0] == "steps" && path.size() == 4 && path[2] == "files") return found{expr::map{{"$file", ""}}, 4};
    if (path[0] == "item" && !step_.item.is_null()) {
      has_read_rows_ = has_read_rows_ || step_.item.is_map();
      return found{step_.item, 1};
    }
    if (path[0] != "params" || path.size() < 2) return invalid(path[0], "is not known yet");
    has_read_rows_ = has_read_rows_ || first_in_list(step_.arguments.member(path[1])).is_map();
    return found{step_.arguments, 1};
  }

  /// Unlike a column, a single parameter may well be either a word or a number.
  [[nodiscard]] bool checks_comparisons() const override { return checks_columns_ && has_read_rows_; }

 private:
  const tried_step& step_;
  bool checks_columns_;
  bool has_read_rows_ = false;
};

// NOLINTBEGIN(misc-no-recursion): sub-plans have a bounded depth
class value_trial {
 public:
  value_trial(const v1::PlanDocuments& documents, const listing_lookup& find) : documents_(documents), find_(find) {
    cost_.widen();
    cost_.work_left = work_max;
  }

  expr::value parse(const std::string& json) {
    const auto parsed = expr::read_json(json, cost_);
    return parsed ? *parsed : expr::value{};
  }

  template <class Steps>
  void visit(const Steps& steps, const expr::value& arguments, const std::string& prefix, std::uint32_t depth) {
    for (const v1::PlannedStep& one : steps) {
      if (!cost_.spend(step_work) || !cost_.spend_bytes(one.task().payload().size())) return;
      tried_step step{prefix + one.step().name(), arguments, {}};
      if (one.step().is_left_out() || !may_run(step, one.step().condition())) continue;
      step.item = try_items(step, one.task().fan_out());
      const auto number = static_cast<int>(one.step().sub_plan());
      if (number == 0 && !one.step().has_templates()) continue;
      const std::string& payload = one.task().payload();
      const expr::value filled =
          try_json(step, payload, one.task().type() == "process" && expr::has_shell_code(payload));
      if (number == 0 || number > documents_.plans_size() || depth == sub_plan_depth_max) continue;
      const v1::PreparedPlan& inner = documents_.plans(number - 1);
      if (!inner.head().has_guarded_steps()) visit(inner.steps(), filled, step.name + "/", depth + 1);
    }
  }

  std::vector<std::string> take_warnings() { return std::move(warnings_); }

 private:
  static constexpr std::size_t warnings_max = 10;
  static constexpr std::uint64_t work_max = 1'000'000;
  static constexpr std::uint64_t step_work = 1'000;

  void warn(const tried_step& step, const std::string& problem) {
    std::string line = "step " + in_quotes(step.name) + ": " + problem;
    if (warnings_.size() < warnings_max && std::ranges::count(warnings_, line) == 0)
      warnings_.push_back(std::move(line));
  }

  expr::value try_expression(const tried_step& step, const expr::expression& tried) {
    trial_scope checking{step, /*checks_columns=*/true};
    if (const auto value = tried.evaluate(checking, cost_)) return *value;
    trial_scope lenient{step, /*checks_columns=*/false};
    const auto value = tried.evaluate(lenient, cost_);
    if (!value) return {};
    warn(step, in_quotes(tried.to_text()) +
                   " compares text with a number or a boolean, which it never equals; declare the type of the column");
    return *value;
  }

  bool may_run(const tried_step& step, const std::string& condition) {
    if (condition.empty()) return true;
    const auto parsed = expr::expression::parse(condition);
    const expr::value holds = parsed ? try_expression(step, *parsed) : expr::value{};
    return !holds.is_bool() || holds.as_bool();
  }

  /// The value of the template if it is one expression, and otherwise null.
  expr::value try_template(const tried_step& step, const expr::text_template& text, bool is_shell_code) {
    expr::value value;
    for (const expr::text_template::part& part : text.parts()) {
      if (part.embedded.empty()) continue;
      value = try_expression(step, part.embedded.front());
      // Single quotes are how shell code passes JSON on purpose.
      if (!is_shell_code || !expr::is_file(value) || part.text.ends_with('\'')) continue;
      warn(step, "the command gets the file " + in_quotes(part.embedded.front().to_text()) +
                     " as JSON, not as a path; list it in 'files', add 'edition: 2027', or write string(...) for JSON");
    }
    return text.only_expression() != nullptr ? value : expr::value{};
  }

  expr::value try_json(const tried_step& step, const std::string& json, bool has_shell_code) {
    const expr::template_filler fill = [&](const expr::text_template& text,
                                           const expr::json_place& place) -> result<expr::value> {
      return try_template(step, text, has_shell_code && (place.key == "argv" || place.key == "script"));
    };
    const auto filled = expr::fill_json_template(json, fill, cost_);
    return filled ? parse(*filled) : expr::value{};
  }

  /// Returns the first item, unless the items are written out: those may mix types on purpose.
  expr::value try_items(const tried_step& step, const v1::FanOut& fan_out) {
    for (const auto& axis : fan_out.axes()) try_json(step, axis.values(), /*has_shell_code=*/false);
    if (!fan_out.items().starts_with('"')) return {};
    const expr::value items = try_json(step, fan_out.items(), /*has_shell_code=*/false);
    if (!expr::is_file(items)) return first_in_list(items);
    const v1::TreeListing listing = find_(items.member("$file").as_string());
    for (const v1::TreeEntry& entry : listing.entries()) {
      if (entry.kind() != v1::TreeEntry::FILE || !is_hidden_entry(entry)) continue;
      warn(step, "foreach also takes hidden files, such as " + in_quotes(entry.path()) +
                     "; remove them, or add 'edition: 2027' to skip them");
      break;
    }
    static_cast<void>(cost_.spend(static_cast<std::uint64_t>(listing.entries_size())));
    return expr::map{{"$file", ""}};
  }

  const v1::PlanDocuments& documents_;
  const listing_lookup& find_;
  expr::budget cost_;
  std::vector<std::string> warnings_;
};
// NOLINTEND(misc-no-recursion)

}  // namespace

std::vector<std::string> find_value_warnings(const v1::BeginPlan& begin, const std::vector<v1::PlannedStep>& steps,
                                             const listing_lookup& find) {
  if (begin.document().has_guarded_steps()) return {};
  value_trial trial{begin.documents(), find};
  trial.visit(steps, trial.parse(begin.document().arguments()), {}, 0);
  return trial.take_warnings();
}

}  // namespace hive::core
