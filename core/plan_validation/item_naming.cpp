#include "core/plan_validation/item_naming.hpp"

#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/nearest_name.hpp"
#include "base/utf8.hpp"
#include "core/expr/json.hpp"
#include "core/expr/json_template.hpp"
#include "core/expr/scope.hpp"
#include "core/expr/text_template.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::uint64_t naming_work_max = 2'000'000;  // for all items of an array

/// A scope that knows only the members of a map.
class fixed_names : public expr::scope {
 public:
  explicit fixed_names(expr::map values) : values_(std::move(values)) {}

  result<found> find(std::span<const std::string> path, expr::budget& /*cost*/) override {
    const auto known = values_.find(path.front());
    if (known == values_.end()) return error{errc::not_found, "there is no " + path.front(), {}};
    return found{known->second, 1};
  }

 private:
  expr::map values_;
};

error bad_naming(std::string message) { return {errc::invalid_argument, std::move(message), "name_by"}; }

result<expr::text_template> parse_name_by(const std::string& text) {
  auto parsed = expr::text_template::parse(text);
  if (!parsed) return bad_naming(parsed.failure().message);
  for (const auto& reference : parsed->references()) {
    if (reference.front() != "item" && reference.front() != "item_index")
      return bad_naming("can read only item and item_index, not " + in_quotes(reference.front()));
  }
  return parsed;
}

result<expr::value> naming_field(const expr::value& item, const std::string& field) {
  if (!item.is_map()) {
    return bad_naming("it is " + std::string{item.type_name()} + " and has no field " + in_quotes(field) +
                      "; to name items by their values, write ${{ item }}");
  }
  if (item.as_map().contains(field)) return item.member(field);
  std::vector<std::string> fields;
  for (const auto& member : item.as_map()) fields.push_back(member.first);
  return bad_naming("it has no field " + in_quotes(field) + did_you_mean(field, fields));
}

std::string item_name_fault(const std::string& name) {
  if (name.empty()) return "is empty";
  if (name.size() > item_name_bytes_max) return "has more than " + std::to_string(item_name_bytes_max) + " bytes";
  if (!is_utf8(name)) return "is not UTF-8";
  if (!check_name(name, item_name_bytes_max, "name_by")) return "contains a control character";
  if (name.find_first_of("/\\") != std::string::npos) return "contains a slash or a backslash";
  // Besides "." and "..", this covers the hidden folders that `parts/*` would silently miss.
  return name.front() == '.' ? "starts with a dot" : "";
}

result<std::string> make_item_name(const std::string& name_by, const expr::text_template& parsed, expr::value item,
                                   std::uint32_t index, expr::budget& cost) {
  cost.live_bytes = 0;
  if (!item.spelling().empty() && !item.is_int() && !item.is_double()) {  // the items of a task are kept as text
    auto read = expr::read_json(item.spelling(), cost);
    if (!read) return read.failure();
    item = *std::move(read);
  }
  fixed_names names{expr::map{{"item", item}, {"item_index", std::int64_t{index}}}};
  const auto value = parsed.has_expressions() ? parsed.evaluate(names, cost) : naming_field(item, name_by);
  if (!value) return value.failure();
  if (value->is_null() || value->is_list() || value->is_map())
    return bad_naming("its name must be a string or a number, got " + std::string{value->type_name()});
  std::string name = expr::to_text(*value);
  if (const std::string fault = item_name_fault(name); !fault.empty())
    return bad_naming("its name " + in_quotes(name) + " " + fault + ", so it cannot be the name of a folder");
  return name;
}

/// The error for two groups of one name.
error split_group(const v1::FanOut& fan_out, const std::string& name, const expr::value& one,
                  const expr::value& other) {
  std::string columns;
  for (const std::string& column : fan_out.group_by()) {
    if (expr::write_json(one.member(column)) != expr::write_json(other.member(column)))
      columns += (columns.empty() ? "" : ", ") + in_quotes(column);
  }
  return invalid_field("group_by", "the rows of " + in_quotes(name) + " differ in " + columns +
                                       "; correct them, or tell the groups apart with name_by, as in "
                                       "${{ item.patient }}-${{ item.sample }}");
}

/// The items, if no step has to run before they are known.
std::optional<item_values> items_at_submit(v1::FanOut fan_out, const v1::PlanDocument& head) {
  expr::budget cost;
  cost.widen();
  fan_out.clear_name_by();
  std::string items = std::exchange(*fan_out.mutable_items(), {});
  if (expr::may_have_templates(fan_out.SerializeAsString())) return std::nullopt;
  if (expr::may_have_templates(items)) {
    // Defaults and spellings are not applied yet, so only a whole argument without spellings has its final value.
    const auto references = expr::check_json_template(items);
    if (!references || references->size() != 1 || !head.number_spellings().empty()) return std::nullopt;
    const std::string& name = references->front().back();
    if (items != "\"${{ params." + name + " }}\"") return std::nullopt;
    const auto arguments = expr::read_json(head.arguments(), cost);
    if (!arguments) return std::nullopt;
    items = expr::write_json(arguments->member(name), expr::whole_double::stored);
  }
  fan_out.set_items(std::move(items));
  auto listed = list_items(fan_out, cost, array_owner::step);
  return listed ? std::optional{*std::move(listed)} : std::nullopt;
}

}  // namespace

result<void> name_items(const v1::FanOut& fan_out, item_values& items) {
  if (fan_out.name_by().empty()) return {};
  if (items.count > named_items_max) {
    return bad_naming("the array has " + std::to_string(items.count) + " items; at most " +
                      std::to_string(named_items_max) + " can have names");
  }
  const auto parsed = parse_name_by(fan_out.name_by());
  if (!parsed) return parsed.failure();
  expr::budget cost;
  cost.work_left = naming_work_max;
  std::unordered_map<std::string, std::uint32_t> indices;
  items.names.clear();
  for (std::uint32_t index = 0; index < items.count; ++index) {
    const expr::value item =
        items.range_first ? range_item(*items.range_first + index, items.range_digits) : items.list[index];
    auto name = make_item_name(fan_out.name_by(), *parsed, item, index, cost);
    if (!name) return bad_naming("the item at index " + std::to_string(index) + ": " + name.failure().message);
    if (const auto [other, is_new] = indices.emplace(*name, index); !is_new) {
      if (!fan_out.group_by().empty()) return split_group(fan_out, *name, items.list[other->second], item);
      return bad_naming("the items at index " + std::to_string(other->second) + " and " + std::to_string(index) +
                        " are both named " + in_quotes(*name) +
                        "; rename one, or combine fields, as in ${{ item.sample }}-${{ item.lane }}");
    }
    items.names.push_back(*std::move(name));
  }
  return {};
}

result<void> check_item_names(const v1::PlanStepSpec& step, const v1::PlanDocument& head) {
  const v1::FanOut& fan_out = step.task().fan_out();
  if (fan_out.name_by().empty()) return {};
  if (const auto parsed = parse_name_by(fan_out.name_by()); !parsed) return parsed.failure();
  // A step that does not run may have items that cannot be named.
  if (!step.condition().empty() || !head.targets().empty()) return {};
  auto items = items_at_submit(fan_out, head);
  return items ? name_items(fan_out, *items) : result<void>{};
}

}  // namespace hive::core
