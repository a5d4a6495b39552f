#include "core/checker/check_run.hpp"
#include "core/records/call_rows.hpp"

namespace hive::core::views {

void check_calls(check_run& run) {
  std::uint64_t aged = 0;
  std::uint64_t count = 0;
  std::uint64_t bytes = 0;
  const v1::CallTotals totals = read_call_totals(run.tables);
  run.for_each_row(table::call, [&](std::string_view at, std::string_view value) {
    if (at.starts_with(call_age_prefix)) {
      ++aged;
    } else if (at.starts_with(call_record_prefix)) {
      ++count;
      bytes += call_weight(value.size());
      const std::int64_t stored_unix_ms = parse_record<v1::CallRecord>(table::call, value)->stored_unix_ms();
      if (!run.has(table::call, call_age_key(stored_unix_ms, at.substr(call_record_prefix.size()))))
        run.violate(check_run::row_name(table::call, at) + ": is missing from the index by age");
    } else if (at != call_totals_key) {
      run.violate(check_run::row_name(table::call, at) + ": not a row that this version knows");
    }
  });
  const std::string subject = "remembered calls";
  run.expect(aged == count, subject, "the index by age has a different number of rows");
  run.expect(totals.count() == count && totals.bytes() == bytes, subject, "their totals are wrong");
  run.expect(count <= calls_max && bytes <= calls_bytes_max, subject, "they exceed their limits");
  run.expect(count == 0 || run.has_timer_of(timer_kind::call_expiry, 0), subject,
             "they have no timer for their expiry");
}

}  // namespace hive::core::views
