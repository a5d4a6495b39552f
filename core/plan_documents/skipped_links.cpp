#include "core/plan_documents/skipped_links.hpp"

#include <map>
#include <span>
#include <string_view>
#include <utility>

#include "base/file_tree.hpp"
#include "base/text.hpp"
#include "core/expr/json.hpp"
#include "core/expr/text_template.hpp"
#include "core/plan_documents/plan_walk.hpp"
#include "core/plan_validation/strict_refusal.hpp"
#include "core/records/folder_items.hpp"
#include "core/records/record_reader.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

std::string describe_links_in(const v1::TreeListing& listing, bool skips_hidden) {
  constexpr std::size_t named_max = 10;
  std::vector<std::string_view> links;
  for (const v1::TreeEntry& entry : listing.entries()) {
    if (skips_hidden && is_hidden_entry(entry)) continue;
    if (entry.kind() == v1::TreeEntry::LINK) links.emplace_back(entry.path());
  }
  if (links.empty()) return {};
  return (links.size() == 1 ? "skips the link " : "skips the links ") + join_first(links, named_max, in_quotes) +
         "; upload the folder with --follow-links, or put files in place of its links";
}

/// The values that are known before a plan runs.
class known_parameters : public expr::scope {
 public:
  explicit known_parameters(expr::value values) : values_(std::move(values)) {}

  result<found> find(std::span<const std::string> path, expr::budget&) override {
    if (path.front() != "params") return invalid(path.front(), "is not known yet");
    return found{values_, 1};
  }

 private:
  expr::value values_;
};

/// Looks for skipped links within one budget. Whatever it misses is found when the step starts.
// NOLINTBEGIN(misc-no-recursion): JSON has a bounded depth
class link_search {
 public:
  link_search(const listing_lookup& find, expr::budget& cost) : find_(find), cost_(cost) {}

  result<inner_arguments> visit(const walked_step& step) {
    known_parameters names{step.arguments};
    if (is_passed_over(step.planned.step(), names)) return inner_arguments{};
    const v1::TaskSpec& task = step.planned.task();
    if (const std::string links = links_of(task.fan_out(), names, step.head.has_guarded_steps()); !links.empty()) {
      std::string line = "step " + in_quotes(step.name) + ": foreach " + links;
      if (step.head.is_strict()) return strict_refusal(std::move(line), "arguments");
      if (warnings_.size() < warnings_max) warnings_.push_back(std::move(line));
    }
    if (step.sub_plan == nullptr || !cost_.spend(sub_plan_work)) return inner_arguments{};
    return inner_arguments{fill(expr::read_json_or_null(task.payload(), cost_), names)};
  }

  std::vector<std::string> take_warnings() { return std::move(warnings_); }

 private:
  static constexpr std::size_t warnings_max = 10;
  static constexpr std::uint64_t sub_plan_work = 100;

  bool is_passed_over(const v1::PlanStep& step, expr::scope& names) {
    if (step.condition().empty()) return false;
    const expr::value holds = fill("${{" + step.condition() + "}}", names);
    return holds.is_bool() && !holds.as_bool();
  }

  /// Evaluates a template, or those in a map. A value that is not known yet is null, or is left out of its map.
  expr::value fill(const expr::value& written, expr::scope& names) {
    if (written.is_map()) {
      expr::map members;
      for (const auto& [name, member] : written.as_map()) {
        if (expr::value filled = fill(member, names); !filled.is_null()) members[name] = std::move(filled);
      }
      return members;
    }
    if (!written.is_string()) return written;
    const auto text = expr::text_template::parse(written.as_string());
    if (!text) return {};
    const auto value = text->evaluate(names, cost_);
    return value ? *value : expr::value{};
  }

  std::string links_of(const v1::FanOut& fan_out, expr::scope& names, bool skips_hidden) {
    if (fan_out.items().empty() || fan_out.items().starts_with('[')) return {};
    const expr::value tree = fill(expr::read_json_or_null(fan_out.items(), cost_), names).member("$file");
    if (!tree.is_string()) return {};
    const auto [known, is_new] = links_by_tree_.try_emplace({tree.as_string(), skips_hidden});
    if (is_new) known->second = describe_links_in(find_(tree.as_string()), skips_hidden);
    return known->second;
  }

  const listing_lookup& find_;
  expr::budget& cost_;
  std::map<std::pair<std::string, bool>, std::string> links_by_tree_;
  std::vector<std::string> warnings_;
};
// NOLINTEND(misc-no-recursion)

}  // namespace

listing_lookup stored_listings(const table_reader& tables) {
  return [&tables](const std::string& tree) {
    if (!is_sha256_hex(tree)) return v1::TreeListing{};
    auto listing = views::read_record<v1::TreeListing>(tables, table::file_listing, tree).value_or(v1::TreeListing{});
    static_cast<void>(read_parts_for_items(tables, listing));  // foreach refuses a folder that is too large
    return listing;
  };
}

std::string describe_skipped_links(const std::string& items, const listing_lookup& find, bool skips_hidden) {
  if (!items.starts_with(R"({"$file":")")) return {};
  const std::vector<std::string> trees = trees_named_in(items);
  return trees.empty() ? std::string{} : describe_links_in(find(trees.front()), skips_hidden);
}

result<std::vector<std::string>> check_skipped_links(const v1::BeginPlan& begin,
                                                     const std::vector<v1::PlannedStep>& steps,
                                                     const listing_lookup& find) {
  const v1::PlanDocument& head = begin.document();
  if (head.arguments().find("$file") == std::string::npos) return std::vector<std::string>{};
  expr::budget cost;
  cost.widen();
  link_search search{find, cost};
  const auto walked = walk_plan(begin, steps, cost, [&search](const walked_step& step) { return search.visit(step); });
  if (!walked) return walked.failure();
  return search.take_warnings();
}

}  // namespace hive::core
