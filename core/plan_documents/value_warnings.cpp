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
#include "core/plan_documents/plan_walk.hpp"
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

class value_trial {
 public:
  value_trial(const listing_lookup& find, expr::budget& cost) : find_(find), cost_(cost) {}

  inner_arguments visit(const walked_step& walked) {
    const v1::TaskSpec& task = walked.planned.task();
    if (!cost_.spend(step_work) || !cost_.spend_bytes(task.payload().size())) return std::nullopt;
    tried_step step{walked.name, walked.arguments, {}};
    if (!may_run(step, walked.planned.step().condition())) return std::nullopt;
    step.item = try_items(step, task.fan_out());
    if (walked.sub_plan == nullptr && !walked.planned.step().has_templates()) return std::nullopt;
    expr::value filled =
        try_json(step, task.payload(), task.type() == "process" && expr::has_shell_code(task.payload()));
    if (walked.sub_plan == nullptr || walked.sub_plan->head().has_guarded_steps()) return std::nullopt;
    return filled;
  }

  std::vector<std::string> take_warnings() { return std::move(warnings_); }

 private:
  static constexpr std::size_t warnings_max = 10;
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
    return filled ? expr::read_json_or_null(*filled, cost_) : expr::value{};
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

  const listing_lookup& find_;
  expr::budget& cost_;
  std::vector<std::string> warnings_;
};

}  // namespace

std::vector<std::string> find_value_warnings(const v1::BeginPlan& begin, const std::vector<v1::PlannedStep>& steps,
                                             const listing_lookup& find) {
  if (begin.document().has_guarded_steps()) return {};
  constexpr std::uint64_t work_max = 1'000'000;
  expr::budget cost;
  cost.widen();
  cost.work_left = work_max;
  value_trial trial{find, cost};
  const auto visit = [&trial](const walked_step& step) -> result<inner_arguments> { return trial.visit(step); };
  static_cast<void>(walk_plan(begin, steps, cost, visit));  // a trial has no errors
  return trial.take_warnings();
}

}  // namespace hive::core
