#include "base/task_scope.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "base/utf8.hpp"

namespace hive {
namespace {

using pattern_list = google::protobuf::RepeatedPtrField<std::string>;

/// Its tasks run any program, so no wildcard stands for it.
constexpr std::string_view program_type = "process";

bool matches_pattern(std::string_view pattern, std::string_view name) {
  return pattern.ends_with('*') ? name.starts_with(pattern.substr(0, pattern.size() - 1)) : pattern == name;
}

bool matches_type(std::string_view pattern, std::string_view type) {
  return type == program_type ? pattern == type : matches_pattern(pattern, type);
}

using pattern_test = bool (*)(std::string_view pattern, std::string_view name);

const pattern_list& or_any(const pattern_list& patterns) {
  // Never destroyed, because a client's threads may outlive main().
  static const pattern_list* const any = [] {
    auto* const made = new pattern_list;
    made->Add("*");
    return made;
  }();
  return patterns.empty() ? *any : patterns;
}

/// A pattern has its only `*` at the end, so it matches another pattern's text exactly if it matches all its names.
bool is_matched(const pattern_list& patterns, pattern_test matches, std::string_view name) {
  return std::ranges::any_of(or_any(patterns), [&](const std::string& pattern) { return matches(pattern, name); });
}

bool are_all_matched(const pattern_list& outer, pattern_test matches, const pattern_list& inner) {
  return std::ranges::all_of(or_any(inner), [&](const std::string& one) { return is_matched(outer, matches, one); });
}

/// Two patterns share names only if one has all of the other's. False if the lists share none.
bool intersect_lists(const pattern_list& left, const pattern_list& right, pattern_test matches, pattern_list& both) {
  if (left.empty() && right.empty()) return true;
  std::set<std::string> shared;
  for (const std::string& one : left) {
    if (is_matched(right, matches, one)) shared.insert(one);
  }
  for (const std::string& one : right) {
    if (is_matched(left, matches, one)) shared.insert(one);
  }
  both.Assign(shared.begin(), shared.end());
  return !shared.empty();
}

result<void> read_patterns(std::span<const std::string> names, const char* field, pattern_list& to) {
  const auto refusal = [field](std::string why) { return error{errc::invalid_argument, std::move(why), field}; };
  if (names.size() > scope_names_max)
    return refusal("has more than " + std::to_string(scope_names_max) + " names; use a prefix, such as 'billing.*'");
  for (const std::string& name : names) {
    if (name.empty() || name.size() > scope_name_bytes_max)
      return refusal("each name must be 1 to " + std::to_string(scope_name_bytes_max) + " bytes long");
    const auto is_control = [](char letter) { return static_cast<unsigned char>(letter) < 0x20 || letter == 0x7F; };
    if (!is_utf8(name) || std::ranges::any_of(name, is_control))
      return refusal("a name must be UTF-8 text without control characters");
    if (name.find('*') < name.size() - 1) return refusal("'" + name + "' may have a * only at its end");
  }
  const std::set<std::string> sorted{names.begin(), names.end()};
  to.Assign(sorted.begin(), sorted.end());
  return {};
}

std::string list_patterns(const pattern_list& patterns) {
  std::string text;
  for (const std::string& one : patterns) text += (text.empty() ? "" : ", ") + one;
  return text;
}

error not_covered(const v1::TaskScope& scope, const std::string& what, std::string field) {
  return {errc::permission_denied, what + " is outside the scope (" + describe_scope(scope) + ")", std::move(field)};
}

std::string_view queue_or_default(std::string_view queue) { return queue.empty() ? "default" : queue; }

}  // namespace

result<v1::TaskScope> make_scope(std::span<const std::string> task_types, std::span<const std::string> queues) {
  v1::TaskScope scope;
  if (auto read = read_patterns(task_types, "task_types", *scope.mutable_task_types()); !read) return read.failure();
  if (auto read = read_patterns(queues, "queues", *scope.mutable_queues()); !read) return read.failure();
  std::size_t bytes = 0;
  for (const pattern_list* list : {&scope.task_types(), &scope.queues()}) {
    for (const std::string& name : *list) bytes += name.size();
  }
  if (bytes <= scope_bytes_max) return scope;
  return error{errc::invalid_argument,
               "the names of a scope may have " + std::to_string(scope_bytes_max) + " bytes in all, but have " +
                   std::to_string(bytes) + "; use a prefix, such as 'billing.*'",
               task_types.empty() ? "queues" : "task_types"};
}

bool covers_type(const v1::TaskScope& scope, std::string_view type) {
  return is_matched(scope.task_types(), matches_type, type);
}

bool covers_queue(const v1::TaskScope& scope, std::string_view queue) {
  return is_matched(scope.queues(), matches_pattern, queue_or_default(queue));
}

bool includes(const v1::TaskScope& outer, const v1::TaskScope& inner) {
  return are_all_matched(outer.task_types(), matches_type, inner.task_types()) &&
         are_all_matched(outer.queues(), matches_pattern, inner.queues());
}

std::optional<v1::TaskScope> intersect(const v1::TaskScope& left, const v1::TaskScope& right) {
  if (includes(left, right)) return right;
  if (includes(right, left)) return left;
  v1::TaskScope both;
  const bool has_any =
      intersect_lists(left.task_types(), right.task_types(), matches_type, *both.mutable_task_types()) &&
      intersect_lists(left.queues(), right.queues(), matches_pattern, *both.mutable_queues());
  return has_any ? std::optional{std::move(both)} : std::nullopt;
}

std::string describe_scope(const v1::TaskScope& scope) {
  const std::string types =
      scope.task_types().empty() ? "any type but process" : "types " + list_patterns(scope.task_types());
  return scope.queues().empty() ? types : types + " in queues " + list_patterns(scope.queues());
}

std::optional<error> check_type_in_scope(const v1::TaskScope& scope, std::string_view type, const std::string& path) {
  if (covers_type(scope, type)) return std::nullopt;
  error refusal = not_covered(scope, "the type '" + std::string{type} + "'", path + "type");
  if (type == program_type) refusal.message += "; a scope includes it only if it names it exactly";
  return refusal;
}

std::optional<error> check_queue_in_scope(const v1::TaskScope& scope, std::string_view queue, const std::string& path) {
  if (covers_queue(scope, queue)) return std::nullopt;
  return not_covered(scope, "the queue '" + std::string{queue_or_default(queue)} + "'", path + "queue");
}

std::optional<error> check_in_scope(const v1::TaskScope& scope, std::string_view type, std::string_view queue,
                                    const std::string& path) {
  if (auto refusal = check_type_in_scope(scope, type, path)) return refusal;
  return check_queue_in_scope(scope, queue, path);
}

error outside_scope(const v1::TaskScope& scope, const std::string& what, std::string field) {
  return {errc::permission_denied, what + " is outside your scope (" + describe_scope(scope) + ")", std::move(field)};
}

}  // namespace hive
