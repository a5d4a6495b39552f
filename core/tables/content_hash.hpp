#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>

#include "hive/v1/api.pb.h"

namespace hive::core {

/// Content in 64 bits: what somebody asked for under an idempotency key, so that the same key with other content is
/// noticed, revisions, and all that commands have written. Stored: what is hashed, and how, does not change.
class content_hash {
 public:
  content_hash() = default;
  /// Goes on from the value() of another one.
  explicit content_hash(std::uint64_t value) : value_(value) {}

  void add(std::uint64_t number) { mix(number); }
  /// Each piece counts with its length.
  void add(std::string_view bytes);
  /// Never 0, which stands for a hash that is not known.
  [[nodiscard]] std::uint64_t value() const { return value_ == 0 ? 1 : value_; }

 private:
  void mix(std::uint64_t word);
  std::uint64_t value_ = 14695981039346656037ULL;
};

/// The value of a row, 32 bytes at a time: for the digest, which takes in everything that is written. Stored, too.
std::uint64_t row_hash_of(std::string_view bytes);

/// Of a normalized spec without its key: the order of labels and capabilities makes no difference. `asked` is its retry
/// policy as it came: the defaults that were filled in are the node's settings.
std::uint64_t content_hash_of(const v1::TaskSpec& spec, const v1::RetryPolicy& asked);

/// Of a plan: its parent as it came, and its document and steps with their request defaults.
std::uint64_t content_hash_of(const v1::CreatePlanRequest& request);
/// The same if its steps are apart from it. A step must stay valid until the next one is asked for.
std::uint64_t content_hash_of(const v1::CreatePlanRequest& request, std::size_t step_count,
                              const std::function<const v1::PlanStepSpec&(std::size_t)>& step_at);

}  // namespace hive::core
