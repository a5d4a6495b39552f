#include "core/tables/content_hash.hpp"

#include <endian.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstring>
#include <string>

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include "base/plan_flags.hpp"
#include "base/schema_fields.hpp"

namespace hive::core {
namespace {

constexpr std::uint64_t prime = 1099511628211ULL;
constexpr std::size_t word_bytes = 8;

/// Little-endian on every machine.
std::uint64_t word_at(const char* bytes) {
  std::uint64_t word = 0;
  std::memcpy(&word, bytes, word_bytes);
  return le64toh(word);
}

/// Both halves of the product: as wyhash (Wang Yi, public domain) mixes two words in one step.
std::uint64_t fold(std::uint64_t left, std::uint64_t right) {
  __extension__ using product = unsigned __int128;
  const product all = static_cast<product>(left) * right;
  return static_cast<std::uint64_t>(all) ^ static_cast<std::uint64_t>(all >> 64U);
}

void add_message(content_hash& hash, const google::protobuf::MessageLite& message, std::string& scratch) {
  scratch.clear();
  message.AppendToString(&scratch);
  hash.add(scratch);
}

/// A plan is the same whichever hints its steps have.
void add_step(content_hash& hash, const v1::PlanStepSpec& step, std::string& scratch) {
  if (!has_hints(step)) return add_message(hash, step, scratch);
  v1::PlanStepSpec plain = step;
  clear_hints(plain);
  add_message(hash, plain, scratch);
}

/// Whether a field of TaskSpec is hashed as it is. A repeated request has another trace, and maybe other hints.
bool is_hashed(int number) {
  return number != v1::TaskSpec::kIdempotencyKeyFieldNumber && number != v1::TaskSpec::kRetryFieldNumber &&
         number != v1::TaskSpec::kTraceParentFieldNumber && number != v1::TaskSpec::kTraceStateFieldNumber &&
         !is_task_hint(number);
}

/// Removes the other fields from a serialized spec, which is cheaper than clearing them in a copy of the message.
void keep_hashed_fields(std::string& message) {
  using google::protobuf::internal::WireFormatLite;
  google::protobuf::io::CodedInputStream in{reinterpret_cast<const std::uint8_t*>(message.data()),
                                            static_cast<int>(message.size())};
  std::size_t kept = 0;
  for (std::size_t begin = 0; const std::uint32_t tag = in.ReadTag();) {
    if (!WireFormatLite::SkipField(&in, tag)) break;
    const auto end = static_cast<std::size_t>(in.CurrentPosition());
    if (is_hashed(WireFormatLite::GetTagFieldNumber(tag))) {
      if (kept != begin) std::memmove(message.data() + kept, message.data() + begin, end - begin);
      kept += end - begin;
    }
    begin = end;
  }
  message.resize(kept);
}

/// Stored hashes do not tell an explicit false from an absent field.
bool declines_type_check(const v1::TaskSpec& spec) {
  return spec.unique().has_is_type_checked() && !spec.unique().is_type_checked();
}

}  // namespace

void content_hash::mix(std::uint64_t word) {
  value_ = (value_ ^ word) * prime;
  value_ ^= value_ >> 32U;
}

void content_hash::add(std::string_view bytes) {
  mix(bytes.size());
  for (; bytes.size() >= word_bytes; bytes.remove_prefix(word_bytes)) mix(word_at(bytes.data()));
  if (bytes.empty()) return;
  std::uint64_t word = 0;
  for (std::size_t i = 0; i < bytes.size(); ++i) word |= std::uint64_t{static_cast<unsigned char>(bytes[i])} << (8 * i);
  mix(word);
}

/// In two lanes that do not wait for each other.
std::uint64_t row_hash_of(std::string_view bytes) {
  constexpr std::uint64_t first = 0xa0761d6478bd642fULL;
  constexpr std::uint64_t second = 0xe7037ed1a0b428dbULL;
  std::uint64_t left = first ^ bytes.size();
  std::uint64_t right = second;
  const auto take = [&](const char* at) {
    left = fold(word_at(at) ^ first, word_at(at + 8) ^ left);
    right = fold(word_at(at + 16) ^ second, word_at(at + 24) ^ right);
  };
  for (; bytes.size() >= 32; bytes.remove_prefix(32)) take(bytes.data());
  if (!bytes.empty()) {
    std::array<char, 32> rest{};
    std::copy(bytes.begin(), bytes.end(), rest.begin());
    take(rest.data());
  }
  return fold(left ^ second, right ^ first);
}

std::uint64_t content_hash_of(const v1::TaskSpec& spec, const v1::RetryPolicy& asked) {
  if (spec.unique().is_serial() || declines_type_check(spec)) {  // `is_serial` is the only hint in `unique`
    v1::TaskSpec plain = spec;
    if (declines_type_check(plain)) plain.mutable_unique()->clear_is_type_checked();
    plain.mutable_unique()->clear_is_serial();
    return content_hash_of(plain, asked);
  }
  std::string scratch = spec.SerializeAsString();
  keep_hashed_fields(scratch);
  content_hash hash;
  hash.add(scratch);
  v1::RetryPolicy retry = asked;
  clear_hints(retry);
  retry.clear_has_default_attempts();
  add_message(hash, retry, scratch);
  return hash.value();
}

std::uint64_t content_hash_of(const v1::CreatePlanRequest& request) {
  const auto& steps = request.document().steps();
  return content_hash_of(request, static_cast<std::size_t>(steps.size()),
                         [&steps](std::size_t i) -> const v1::PlanStepSpec& { return steps[static_cast<int>(i)]; });
}

std::uint64_t content_hash_of(const v1::CreatePlanRequest& request, std::size_t step_count,
                              const std::function<const v1::PlanStepSpec&(std::size_t)>& step_at) {
  content_hash hash;
  std::string scratch;
  hash.add(std::to_string(request.parent_task_id()));
  v1::TaskSpec parent = request.parent_spec();
  parent.clear_trace_parent();
  parent.clear_trace_state();
  clear_hints(parent);
  if (declines_type_check(parent)) parent.mutable_unique()->clear_is_type_checked();
  if (parent.has_cache()) *parent.mutable_cache() = request.parent_spec().cache();  // stored hashes cover all of it
  add_message(hash, parent, scratch);
  const v1::PlanDocument& document = request.document();
  hash.add(document.name());
  hash.add(std::to_string(static_cast<int>(document.failure_policy())));
  hash.add(std::to_string(document.deadline_ms()));
  for (std::size_t i = 0; i < step_count; ++i) add_step(hash, step_at(i), scratch);
  v1::PlanDocument rest;
  *rest.mutable_parameters() = document.parameters();
  rest.set_arguments(document.arguments());
  rest.set_result(document.result());
  rest.set_max_parallel(document.max_parallel());
  rest.set_finally_timeout_ms(document.finally_timeout_ms());
  rest.set_description(document.description());
  copy_plan_flags(document, rest);
  *rest.mutable_no_cache() = document.no_cache();
  *rest.mutable_labels() = document.labels();
  *rest.mutable_targets() = document.targets();
  *rest.mutable_limits() = document.limits();
  *rest.mutable_sub_plans() = document.sub_plans();
  *rest.mutable_outputs() = document.outputs();
  clear_hints(rest);
  if (rest.ByteSizeLong() > 0) add_message(hash, rest, scratch);  // plans without these keep the hash that they had
  return hash.value();
}

}  // namespace hive::core
