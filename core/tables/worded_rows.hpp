#pragma once

#include <google/protobuf/message.h>

#include <string>
#include <string_view>

#include "core/tables/table.hpp"

/// Rows as members of a cluster compare them. Versions may word the same message differently, so the digest and
/// revisions leave out each text that has a v1::Wording beside it, except for the user's part at its end.
namespace hive::core {

/// The field numbers of v1::Wording fields. Their tags end with a byte that is rare in rows, so that may_have_wording()
/// needs no parser.
inline constexpr int wording_field_first = 2032;
inline constexpr int wording_field_last = 2047;

/// The record type of a table whose rows can have a v1::Wording; null for the other tables.
[[nodiscard]] const google::protobuf::Message* worded_record_of(table where);

/// False if the row certainly has no v1::Wording. Takes a few nanoseconds for a typical row.
[[nodiscard]] bool may_have_wording(table where, std::string_view row);

/// The row without the text that hive worded. A row that has none, or cannot be parsed, is returned unchanged.
[[nodiscard]] std::string without_wording(table where, std::string_view row);

}  // namespace hive::core
