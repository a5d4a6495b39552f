#include "core/queries/task_intake.hpp"

#include "core/queries/queries.hpp"
#include "core/tables/content_hash.hpp"
#include "core/validation/spec_rules.hpp"

namespace hive::core {

result<std::uint64_t> prepare_task(v1::TaskSpec& spec, const core_limits& limits, const table_reader* queue_defaults,
                                   const char* path) {
  const v1::RetryPolicy asked = spec.retry();
  choose_attempts(*spec.mutable_retry(), limits);
  if (auto normal = normalize_spec(spec, limits, path); !normal) return normal.failure();
  const std::uint64_t hash = spec.idempotency_key().empty() ? 0 : content_hash_of(spec, asked);
  if (auto merged = take_context_labels(spec, limits, path); !merged) return merged.failure();
  if (queue_defaults != nullptr) take_queue_defaults(*queue_defaults, asked, spec);
  return hash;
}

}  // namespace hive::core
