#include "core/tables/worded_rows.hpp"

#include <algorithm>
#include <memory>
#include <vector>

#include "hive/v1/array.pb.h"
#include "hive/v1/bulk.pb.h"
#include "hive/v1/event.pb.h"
#include "hive/v1/journal.pb.h"
#include "hive/v1/schedule.pb.h"
#include "hive/v1/webhook.pb.h"

namespace hive::core {
namespace {

/// Cuts the text that `mark` belongs to down to the user's part.
void keep_user_text(google::protobuf::Message& record, const google::protobuf::FieldDescriptor& mark) {
  constexpr std::string_view suffix = "_wording";
  const auto& access = *record.GetReflection();
  const auto* field =
      record.GetDescriptor()->FindFieldByName(mark.name().substr(0, mark.name().size() - suffix.size()));
  const std::size_t user_bytes = static_cast<const v1::Wording&>(access.GetMessage(record, &mark)).user_bytes();
  const std::string text = access.GetString(record, field);
  access.SetString(&record, field, text.substr(text.size() - std::min(user_bytes, text.size())));
}

void drop_wording(google::protobuf::Message& record) {
  const auto& access = *record.GetReflection();
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  access.ListFields(record, &fields);
  for (const auto* field : fields) {
    if (field->message_type() == nullptr) continue;
    if (field->message_type() == v1::Wording::descriptor()) {
      keep_user_text(record, *field);
    } else if (field->is_repeated()) {
      for (int i = 0; i < access.FieldSize(record, field); ++i)
        drop_wording(*access.MutableRepeatedMessage(&record, field, i));
    } else {
      drop_wording(*access.MutableMessage(&record, field));
    }
  }
}

}  // namespace

const google::protobuf::Message* worded_record_of(table where) {
  switch (where) {
    case table::task_status:
      return &v1::TaskStatus::default_instance();
    case table::event:
      return &v1::Event::default_instance();
    case table::plan_status:
      return &v1::PlanStatus::default_instance();
    case table::plan_step:
      return &v1::PlanStep::default_instance();
    case table::array:
      return &v1::Array::default_instance();
    case table::schedule:
      return &v1::Schedule::default_instance();
    case table::bulk_change:
      return &v1::BulkChange::default_instance();
    case table::journal:
      return &v1::JournalEntry::default_instance();
    case table::webhook:
      return &v1::Webhook::default_instance();
    default:
      return nullptr;
  }
}

bool may_have_wording(table where, std::string_view row) {
  // A tag is the varint (number << 3 | 2): 1nnnn010, then the same second byte for all of these numbers.
  constexpr char second_byte = wording_field_first >> 4;
  static_assert(wording_field_last >> 4 == second_byte);
  if (worded_record_of(where) == nullptr) return false;
  for (auto at = row.find(second_byte, 1); at != std::string_view::npos; at = row.find(second_byte, at + 1)) {
    if ((static_cast<unsigned char>(row[at - 1]) & 0x87U) == 0x82U) return true;
  }
  return false;
}

std::string without_wording(table where, std::string_view row) {
  if (!may_have_wording(where, row)) return std::string{row};
  const std::unique_ptr<google::protobuf::Message> record{worded_record_of(where)->New()};
  if (!record->ParseFromArray(row.data(), static_cast<int>(row.size()))) return std::string{row};
  drop_wording(*record);
  return record->SerializeAsString();
}

}  // namespace hive::core
