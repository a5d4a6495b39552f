#include "core/records/label_rows.hpp"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include "core/records/record_reader.hpp"
#include "core/tables/content_hash.hpp"

namespace hive::core {

std::uint64_t hash_of_label(const v1::Label& label, label_owner owner) {
  content_hash hash;
  hash.add(static_cast<std::uint64_t>(owner));
  hash.add(label.key());
  hash.add(label.value());
  return hash.value();
}

label_list labels_in_spec(std::string_view spec) {
  using google::protobuf::internal::WireFormatLite;
  google::protobuf::io::CodedInputStream in{reinterpret_cast<const std::uint8_t*>(spec.data()),
                                            static_cast<int>(spec.size())};
  label_list labels;
  // Fields are written in the order of their numbers.
  while (const std::uint32_t tag = in.ReadTag()) {
    const int field = WireFormatLite::GetTagFieldNumber(tag);
    if (field > v1::TaskSpec::kLabelsFieldNumber) break;
    const bool is_read = field == v1::TaskSpec::kLabelsFieldNumber ? WireFormatLite::ReadMessage(&in, labels.Add())
                                                                   : WireFormatLite::SkipField(&in, tag);
    if (!is_read) break;
  }
  return labels;
}

std::set<std::string> task_label_rows(const label_list& labels, std::uint64_t task) {
  std::set<std::string> rows;
  for (const v1::Label& label : labels)
    rows.emplace(key{}.u64(hash_of_label(label, label_owner::task)).u64(task).view());
  return rows;
}

std::set<std::string> item_label_rows(const table_reader& tables, std::uint64_t id, const v1::Array& array) {
  std::set<std::string> rows;
  const auto shared = tables.get(table::array_value, key{}.u64(id).u32(views::shared_spec_index));
  if (!shared || array.count() == 0) return rows;
  for (const v1::Label& label : labels_in_spec(*shared))
    rows.emplace(key{}.u64(hash_of_label(label, label_owner::items)).u64(id + array.count() - 1).u64(id).view());
  return rows;
}

}  // namespace hive::core
