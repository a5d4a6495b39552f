#include "core/records/untaken_signals.hpp"

#include <algorithm>

#include "core/records/journal_reader.hpp"
#include "core/records/key_holder_rows.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core {

std::vector<untaken_signal> read_untaken_signals(const table_reader& tables, journal_id journal) {
  constexpr std::size_t flag_offset = 12;
  std::vector<untaken_signal> signals;
  scan_index(tables, journal, journal_part::untaken, {}, [&](std::string_view at, std::string_view row) {
    signals.push_back(
        {unpack_key(at), read_u32(row, 0), row.size() > flag_offset, read_number(row, flag_offset, 1) != 0});
    return true;
  });
  std::ranges::sort(signals, {}, &untaken_signal::number);
  return signals;
}

bool is_only_run_of_key(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status) {
  if (status.unique_while() != v1::Unique::ALWAYS) return false;
  const auto spec = views::read_spec_without_payload(tables, task);
  return spec && read_unique_holder(tables, spec->unique().key(), status.updated_unix_ms()) == task_id{task};
}

std::uint32_t count_left_signals(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status) {
  const std::uint32_t untaken = status.journal().untaken_signals();
  if (untaken == 0 || !status.has_keyed() || status.state() != v1::TASK_STATE_COMPLETED) return untaken;
  if (is_only_run_of_key(tables, task, status)) return untaken;
  const auto is_left = [&status](const untaken_signal& signal) { return !signal.moves_on(status); };
  return static_cast<std::uint32_t>(
      std::ranges::count_if(read_untaken_signals(tables, journal_of(task, status)), is_left));
}

}  // namespace hive::core
