#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"

namespace hive::core {

/// What an operator should know about the conversion of older data (migration/log_tail.hpp). It is a row of
/// table::meta, so all members show that of the state which they share.
struct conversion_notice {
  std::int64_t time_unix_ms = 0;  // 0: there is none
  std::string text;
};

inline constexpr std::string_view conversion_notice_key = "conversion_notice";

inline void put_conversion_notice(table_transaction& tables, const conversion_notice& notice) {
  tables.put(table::meta, conversion_notice_key, std::string{key{}.time(notice.time_unix_ms).view()} + notice.text);
}

inline conversion_notice read_conversion_notice(const table_reader& tables) {
  const auto row = tables.get(table::meta, conversion_notice_key);
  if (!row || row->size() < sizeof(std::int64_t)) return {};
  return {static_cast<std::int64_t>(read_u64(*row, 0)), std::string{row->substr(sizeof(std::int64_t))}};
}

}  // namespace hive::core
