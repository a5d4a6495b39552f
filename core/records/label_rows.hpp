#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/array.pb.h"
#include "hive/v1/task.pb.h"

/// The rows of table::task_label. They have no values.
///
///   hash u64 | task u64                         for each label in a row of table::task_spec
///   hash u64 | last item u64 | first item u64   for each label in the spec that the items of an array share
///
/// Two labels can have the same hash, so whoever finds a task here must still compare its labels.
namespace hive::core {

using label_list = google::protobuf::RepeatedPtrField<v1::Label>;

/// Part of the hash, so that the two kinds of rows do not mix.
enum class label_owner : std::uint8_t { task = 1, items = 2 };

std::uint64_t hash_of_label(const v1::Label& label, label_owner owner);

/// The labels of a serialized TaskSpec, without parsing the rest. Stops at bytes that it cannot parse.
label_list labels_in_spec(std::string_view spec);

std::set<std::string> task_label_rows(const label_list& labels, std::uint64_t task);
/// Reads the shared spec of the array with this id.
std::set<std::string> item_label_rows(const table_reader& tables, std::uint64_t id, const v1::Array& array);

}  // namespace hive::core
