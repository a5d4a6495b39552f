#include "core/queries/task_intake.hpp"

#include <optional>

#include "core/queries/queries.hpp"
#include "core/tables/content_hash.hpp"
#include "core/validation/spec_rules.hpp"

namespace hive::core {

result<std::uint64_t> prepare_task(v1::TaskSpec& spec, const core_limits& limits, const table_reader* queue_defaults,
                                   const char* path, std::uint32_t fallback_attempts) {
  const v1::RetryPolicy asked = spec.retry();
  const bool has_key = !spec.idempotency_key().empty();
  // The defaults of other tasks are hints, which the hash leaves out anyway.
  std::optional<v1::TaskSpec> written;
  if (has_key && (spec.has_unique() || !spec.outputs().empty())) written = spec;
  apply_request_defaults(spec, fallback_attempts);
  choose_attempts(*spec.mutable_retry(), limits);
  if (auto normal = normalize_spec(spec, limits, path); !normal) return normal.failure();
  if (auto normal = written ? normalize_spec(*written, limits, path) : result<void>{}; !normal) return normal.failure();
  const std::uint64_t hash = has_key ? content_hash_of(written ? *written : spec, asked) : 0;
  if (auto merged = take_context_labels(spec, limits, path); !merged) return merged.failure();
  if (queue_defaults != nullptr) take_queue_defaults(*queue_defaults, asked, spec);
  return hash;
}

}  // namespace hive::core
