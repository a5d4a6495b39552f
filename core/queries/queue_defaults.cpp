#include "core/queries/queries.hpp"
#include "core/records/limit_table.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core {

void take_queue_defaults(const table_reader& tables, const v1::RetryPolicy& asked, v1::TaskSpec& spec) {
  const std::string_view name = spec.queue().empty() ? default_queue : std::string_view{spec.queue()};
  const auto queue = views::read_record<v1::Queue>(tables, table::limit, queue_settings_row(name));
  if (!queue || !(queue->has_retry() || queue->has_timeouts())) return;
  const v1::RetryPolicy& retry = queue->retry();
  v1::RetryPolicy& own = *spec.mutable_retry();
  if (asked.max_attempts() == 0 && retry.max_attempts() != 0) {
    own.set_max_attempts(retry.max_attempts());
    own.clear_has_default_attempts();
    // A worker takes a number that equals the fallback for the default, and then keeps trying its steps.
    own.clear_fallback_attempts();
  }
  if (asked.backoff_initial_ms() == 0 && retry.backoff_initial_ms() != 0)
    own.set_backoff_initial_ms(retry.backoff_initial_ms());
  if (asked.backoff_multiplier_permille() == 0 && retry.backoff_multiplier_permille() != 0)
    own.set_backoff_multiplier_permille(retry.backoff_multiplier_permille());
  if (asked.jitter_permille() == 0) own.set_jitter_permille(retry.jitter_permille());
  if (asked.backoff_max_ms() == 0 && retry.backoff_max_ms() != 0) own.set_backoff_max_ms(retry.backoff_max_ms());
  // What is asked for goes before what the queue says.
  if (own.backoff_max_ms() != 0 && own.backoff_max_ms() < own.backoff_initial_ms()) {
    if (asked.backoff_max_ms() != 0) {
      own.set_backoff_initial_ms(own.backoff_max_ms());
    } else {
      own.set_backoff_max_ms(own.backoff_initial_ms());
    }
  }
  v1::Timeouts timeouts = queue->timeouts();
  if (spec.has_fan_out()) timeouts.clear_queue_ms();  // items wait as long as they must
  if (spec.timeouts().queue_ms() != 0) timeouts.set_queue_ms(spec.timeouts().queue_ms());
  if (spec.timeouts().run_ms() != 0) timeouts.set_run_ms(spec.timeouts().run_ms());
  if (spec.timeouts().total_ms() != 0) timeouts.set_total_ms(spec.timeouts().total_ms());
  if (timeouts.queue_ms() + timeouts.run_ms() + timeouts.total_ms() != 0) *spec.mutable_timeouts() = timeouts;
}

}  // namespace hive::core
