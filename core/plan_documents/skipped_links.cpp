#include "core/plan_documents/skipped_links.hpp"

#include <cstdint>
#include <map>
#include <span>
#include <string_view>
#include <utility>

#include "base/file_tree.hpp"
#include "base/text.hpp"
#include "core/expr/json.hpp"
#include "core/expr/text_template.hpp"
#include "core/plan_validation/strict_refusal.hpp"
#include "core/plan_validation/sub_plan_rules.hpp"
#include "core/records/folder_items.hpp"
#include "core/records/record_reader.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

std::string describe_links_in(const v1::TreeListing& listing) {
  constexpr std::size_t named_max = 10;
  std::vector<std::string_view> links;
  for (const v1::TreeEntry& entry : listing.entries()) {
    if (entry.kind() == v1::TreeEntry::LINK && !is_hidden_entry(entry)) links.emplace_back(entry.path());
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
// NOLINTBEGIN(misc-no-recursion): JSON and sub-plans have a bounded depth
class link_search {
 public:
  link_search(const v1::PlanDocuments& documents, const listing_lookup& find, expr::budget& cost)
      : documents_(documents), find_(find), cost_(cost) {}

  /// `prefix` names the steps above these, such as "sample/".
  template <class Steps>
  result<void> check(const Steps& steps, const expr::value& arguments, const std::string& prefix, std::uint32_t depth) {
    known_parameters names{arguments};
    for (const v1::PlannedStep& one : steps) {
      if (!cost_.spend(1)) break;
      if (one.step().is_left_out() || is_passed_over(one.step(), names)) continue;
      const std::string name = prefix + one.step().name();
      if (const std::string links = links_of(one.task().fan_out(), names); !links.empty())
        return strict_refusal("step " + in_quotes(name) + ": foreach " + links, "arguments");
      const auto number = static_cast<int>(one.step().sub_plan());
      const bool has_inner = number != 0 && number <= documents_.plans_size() && depth != sub_plan_depth_max;
      if (!has_inner || !cost_.spend(sub_plan_work)) continue;
      const expr::value passed = fill(expr::read_json_or_null(one.task().payload(), cost_), names);
      if (auto inner = check(documents_.plans(number - 1).steps(), passed, name + "/", depth + 1); !inner) return inner;
    }
    return {};
  }

 private:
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

  std::string links_of(const v1::FanOut& fan_out, expr::scope& names) {
    if (fan_out.items().empty() || fan_out.items().starts_with('[')) return {};
    const expr::value tree = fill(expr::read_json_or_null(fan_out.items(), cost_), names).member("$file");
    if (!tree.is_string()) return {};
    const auto [known, is_new] = links_by_tree_.try_emplace(tree.as_string());
    if (is_new) known->second = describe_links_in(find_(tree.as_string()));
    return known->second;
  }

  const v1::PlanDocuments& documents_;
  const listing_lookup& find_;
  expr::budget& cost_;
  std::map<std::string, std::string> links_by_tree_;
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

std::string describe_skipped_links(const std::string& items, const listing_lookup& find) {
  if (!items.starts_with(R"({"$file":")")) return {};
  const std::vector<std::string> trees = trees_named_in(items);
  return trees.empty() ? std::string{} : describe_links_in(find(trees.front()));
}

result<void> check_skipped_links(const v1::BeginPlan& begin, const std::vector<v1::PlannedStep>& steps,
                                 const listing_lookup& find) {
  const v1::PlanDocument& head = begin.document();
  if (head.arguments().find("$file") == std::string::npos) return {};
  expr::budget cost;
  cost.widen();
  const expr::value arguments = expr::read_json_or_null(head.arguments(), cost);
  return link_search{begin.documents(), find, cost}.check(steps, arguments, {}, 0);
}

}  // namespace hive::core
