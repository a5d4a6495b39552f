#include "core/records/hold_rows.hpp"

#include <memory>
#include <vector>

#include "base/file_tree.hpp"
#include "core/records/array_value_rows.hpp"
#include "core/records/file_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/tables/worded_rows.hpp"
#include "hive/v1/command.pb.h"

namespace hive::core {
namespace {

using google::protobuf::Message;

/// The type of the row, if that can contain a v1::FileRef.
const Message* record_with_references(table where, std::string_view at) {
  switch (where) {
    case table::task_spec:
    case table::signal_start:
      return &v1::TaskSpec::default_instance();
    case table::task_result:
      return &v1::TaskResult::default_instance();
    case table::array_value:
      if (read_u32(at, 8) == views::shared_spec_index) return &v1::TaskSpec::default_instance();
      return read_u32(at, 8) >= gathered_parts_index ? &v1::TreePart::default_instance() : nullptr;
    case table::file_listing:
      return &v1::TreeListing::default_instance();
    case table::plan:
      return &v1::PlanSpec::default_instance();
    case table::plan_document:
      return &v1::PreparedPlan::default_instance();
    case table::schedule_work:
      return &v1::ScheduledWork::default_instance();
    case table::definition_version:
      return &v1::StoredDefinition::default_instance();
    case table::cache:
      return &v1::CacheEntry::default_instance();
    default:
      return nullptr;
  }
}

}  // namespace

bool may_have_reference(std::string_view row) {
  constexpr std::string_view head{"\x0a\x40"};
  static_assert(head[0] == (v1::FileRef::kTreeFieldNumber << 3 | 2) && head[1] == hash_digits);
  for (std::size_t at = row.find(head); at != std::string_view::npos; at = row.find(head, at + 1)) {
    if (is_sha256_hex(row.substr(at + head.size(), hash_digits))) return true;
  }
  return false;
}

void add_references(const Message& record, tree_set& trees) {
  if (const auto* const file = dynamic_cast<const v1::FileRef*>(&record)) {
    if (is_sha256_hex(file->tree())) trees.insert(file->tree());
    return;
  }
  const auto& access = *record.GetReflection();
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  access.ListFields(record, &fields);
  for (const auto* field : fields) {
    if (field->message_type() == nullptr) continue;
    if (!field->is_repeated()) {
      add_references(access.GetMessage(record, field), trees);
      continue;
    }
    for (int i = 0; i < access.FieldSize(record, field); ++i)
      add_references(access.GetRepeatedMessage(record, field, i), trees);
  }
}

tree_set files_named_by(table where, std::string_view at, std::string_view row) {
  tree_set trees;
  if (row.size() <= hash_digits) return trees;
  if (where == table::cache && static_cast<cache_row>(at.front()) != cache_row::entry) return trees;
  // A listing has either entries or parts, and holds only its parts.
  constexpr char parts_tag = v1::TreeListing::kPartsFieldNumber << 3 | 2;
  if (where == table::file_listing && row.front() != parts_tag) return trees;
  if (where != table::file_listing) add_mentioned_files(row, trees);
  if (!trees.empty() && may_have_wording(where, row)) {  // versions may word a message differently
    trees.clear();
    add_mentioned_files(without_wording(where, row), trees);
  }
  const Message* const type = record_with_references(where, at);
  if (type == nullptr || !may_have_reference(row)) return trees;
  const std::unique_ptr<Message> record{type->New()};
  if (!record->ParseFromArray(row.data(), static_cast<int>(row.size())))
    throw table_error{errc::data_loss, "a " + type->GetTypeName() + " that names files cannot be parsed"};
  add_references(*record, trees);
  return trees;
}

std::string owner_of_row(table where, std::string_view at) {
  if (where == table::task_result) return static_cast<char>(owner_kind::result) + std::string{at};
  if (where == table::cache) return cache_owner_bytes(at.substr(1));
  return joined(key{}.u8(static_cast<std::uint8_t>(owner_kind::row)).u8(static_cast<std::uint8_t>(where)), at);
}

std::vector<std::string> folders_with_part(const table_reader& tables, std::string_view tree) {
  return keys_after(tables, table::file_tree_use, joined(tree, owner_of_row(table::file_listing, {})));
}

std::optional<row_address> row_of_owner(std::string_view owner) {
  if (owner.size() < 3) return std::nullopt;
  const auto kind = static_cast<owner_kind>(owner.front());
  if (kind == owner_kind::result) return row_address{table::task_result, std::string{owner.substr(1)}};
  if (kind == owner_kind::cache) return row_address{table::cache, cache_row_key(cache_row::entry, owner.substr(1))};
  const std::uint64_t number = read_number(owner, 1, 1);
  if (kind != owner_kind::row || number >= table_count || !is_holding_table(static_cast<table>(number)))
    return std::nullopt;
  return row_address{static_cast<table>(number), std::string{owner.substr(2)}};
}

tree_set files_named_by_owner(const table_reader& tables, std::string_view owner) {
  const auto address = row_of_owner(owner);
  const auto row = address ? tables.get(address->where, address->at) : std::nullopt;
  return row ? files_named_by(address->where, address->at, *row) : tree_set{};
}

}  // namespace hive::core
