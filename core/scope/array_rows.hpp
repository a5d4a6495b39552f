#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "core/expr/value.hpp"
#include "core/records/record_reader.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/array.pb.h"

/// Internal to core: how arrays and their items stand in the tables, for whoever reads them. An array is known by the
/// id of its first item.
namespace hive::core {

using views::is_item;

/// Why an item has a row in table::array_item. Values are stored: never renumber.
enum class item_kind : std::uint8_t {
  under_way = 1,      // not final
  set_aside = 2,      // not final, and waits until the array may start items again
  bad = 3,            // failed or canceled
  without_place = 4,  // besides under_way: it gave up its place in max_parallel when it was suspended
  gather = 5,         // not an item: see gather_key()
};

inline key array_key(std::uint64_t array) { return key{}.u64(array); }
inline key item_key(std::uint64_t array, item_kind kind, std::uint32_t index) {
  return key{}.u64(array).u8(static_cast<std::uint8_t>(kind)).u32(index);
}

/// The row of table::array_item with an ArrayGather, while the array gathers its outputs. Longer keys with this prefix
/// have the listings that it has collected.
inline key gather_key(std::uint64_t array) { return key{}.u64(array).u8(static_cast<std::uint8_t>(item_kind::gather)); }

/// Items that have not started, or are to be started again.
std::uint32_t waiting_items(const v1::Array& row);
/// Items that count towards max_parallel.
inline std::uint32_t places_taken(const v1::Array& row) { return row.under_way() - row.without_place(); }
/// Whether all have ended well: there is nothing that a retry could start.
bool is_done(const v1::Array& row);
/// How many of them may start now.
std::uint32_t startable_items(const v1::Array& row);
/// How many of them workers may take from the array itself.
std::uint32_t offered_items(const v1::Array& row);
/// "5 items: 1 failed, 2 not started"; empty if all went well.
std::string describe_losses(const v1::Array& row);
/// What clients see.
v1::ItemCounts counts_of(const v1::Array& row);

/// The record; broken_invariant if there is none.
v1::Array read_array(const table_reader& tables, std::uint64_t array);
/// Goes through the items of that kind in order, from `from` on, until `visit` answers false.
void scan_items(const table_reader& tables, std::uint64_t array, item_kind kind, std::uint32_t from,
                const std::function<bool(std::uint32_t index)>& visit);
/// The first item of that kind from `from` on.
std::optional<std::uint32_t> find_item(const table_reader& tables, std::uint64_t array, item_kind kind,
                                       std::uint32_t from = 0);

/// Whether the array has a place for an item that continues after a suspension, and would start it next. Such an item
/// is queued by itself, because the array's own place in the queue waits for rates.
bool has_waking_item(const table_reader& tables, std::uint64_t array, const v1::Array& row);

/// Reads the values of items one by one; those that follow one another cost one look-up for some dozens.
class item_reader {
 public:
  item_reader(const table_reader& tables, std::uint64_t array, const v1::Array& row)
      : tables_(tables), array_(array), row_(row) {}
  /// Of an item that there is.
  expr::value at(std::uint32_t index);

 private:
  const table_reader& tables_;
  std::uint64_t array_;
  const v1::Array& row_;
  std::uint32_t first_ = 0;  // of values_
  expr::list values_;
};

}  // namespace hive::core
