#include "core/queries/scoped_files.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/file_tree.hpp"
#include "core/queries/file_queries.hpp"
#include "core/records/hold_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/sender_key_rows.hpp"
#include "core/records/uploader_rows.hpp"
#include "core/validation/scoped_steps.hpp"
#include "hive/v1/array.pb.h"

namespace hive::core {

// NOLINTNEXTLINE(misc-no-recursion): a part has no parts
bool scoped_files::has_tree(const std::string& tree) {
  if (has_uploaded(tables_, caller_, upload_kind::tree, tree)) return true;
  if (caller_.is_only_worker() || tree.size() != hash_digits) return false;
  // Newest first, because callers mostly use what a recent task has made.
  std::string before = tree + '\xff';
  for (; holders_left_ > 0; --holders_left_) {
    std::string row;
    tables_.scan_back(table::file_tree_use, before, [&row](std::string_view at, std::string_view) {
      row = at;
      return false;
    });
    if (!row.starts_with(tree)) return false;
    if (is_in_scope(std::string_view{row}.substr(hash_digits))) return true;
    before = std::move(row);
    if (holders_left_ == 0) break;  // a folder has used up the rest
  }
  return false;
}

// NOLINTNEXTLINE(misc-no-recursion): a part has no parts
bool scoped_files::is_in_scope(std::string_view owner) {
  const auto row = row_of_owner(owner);
  if (!row) return false;
  switch (row->where) {
    case table::task_spec:
    case table::task_payload:
    case table::task_result:
    case table::journal:
    case table::signal_start:
    case table::published:
    case table::stream:
      return view_.has_task(read_u64(row->at, 0));
    case table::sender_key: {
      const auto sender = read_sender(tables_, row->at);
      return sender && view_.has_task(sender->journal.task);
    }
    case table::array_value: {
      const auto array = views::read_record<v1::Array>(tables_, table::array, key{}.u64(read_u64(row->at, 0)));
      return array && view_.has_task(array->task_id());
    }
    case table::plan:
    case table::plan_step:
    case table::plan_document:
      return view_.has_plan(read_u64(row->at, 0));
    case table::schedule_work:
      return view_.has_schedule(read_u64(row->at, 0));
    case table::definition_version: {
      const auto stored = views::read_record<v1::StoredDefinition>(tables_, row->where, row->at);
      return stored && !check_plan_scope(caller_.scope(), stored->create_plan());
    }
    case table::file_listing:
      return has_tree(row->at);
    default:
      return false;
  }
}

tree_set files_named_in(const google::protobuf::Message& message) {
  tree_set trees;
  const std::string bytes = message.SerializeAsString();
  add_possible_mentions(bytes, trees);
  if (may_have_reference(bytes)) add_references(message, trees);
  return trees;
}

error file_outside_scope(const std::string& tree, std::string field) {
  return {errc::permission_denied,
          "you have not uploaded the file " + tree.substr(0, hash_digits) +
              ", and it belongs to no task that you can read; upload it with the same token or certificate",
          std::move(field)};
}

std::optional<error> check_tree_in_scope(const table_reader& tables, const v1::Caller& caller,
                                         const std::string& tree) {
  if (!is_sha256_hex(tree)) return error{errc::invalid_argument, "must be 64 lower-case hexadecimal digits", "tree"};
  return scoped_files{tables, caller}.has_tree(tree) ? std::nullopt : std::optional{file_outside_scope(tree, "tree")};
}

std::optional<error> check_made_items(const v1::FanOut& filled, const item_values& items) {
  const auto refusal = [](const char* why, const char* field) {
    return error{errc::permission_denied, std::string{"with a scope, "} + why, field};
  };
  bool has_file_key = std::ranges::any_of(filled.axes(), is_file_key, &v1::FanOut::Axis::name);
  // A map of lists is a matrix too, and each combination has all its keys.
  const bool is_map = filled.items().find_first_of("{[") == filled.items().find('{') && !filled.items().empty();
  if (is_map && !items.list.empty() && items.list.front().is_map()) {
    for (const auto& [name, value] : items.list.front().as_map()) has_file_key |= is_file_key(name);
  }
  if (has_file_key) return refusal("no key of a matrix may end in $file or contain a backslash", "axes");
  tree_set named;
  for (const std::string& name : items.names) add_possible_mentions(name, named);
  return named.empty() ? std::nullopt : std::optional{refusal("an item's name may not refer to a file", "name_by")};
}

std::optional<error> check_computed_files(const table_reader& tables, std::uint64_t plan, const v1::PlanSpec& spec,
                                          const tree_set& trees, const char* field) {
  const auto unknown =
      std::ranges::find_if(trees, [&](const std::string& tree) { return !is_known_to_plan(tables, plan, spec, tree); });
  if (unknown == trees.end()) return std::nullopt;
  return error{errc::permission_denied,
               "a plan with a scope can use only files that it was given or has made, and " + *unknown + " is neither",
               field};
}

}  // namespace hive::core
