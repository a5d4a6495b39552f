#pragma once

#include <functional>

#include "hive/v1/task.pb.h"

/// SDKs add `context_labels`, `keeps_merged_key` and `retry.fallback_attempts` to a spec on their own, and leave them
/// out for a node of release 1.2.0. So these hints are no part of the content that an idempotency key stands for.
namespace hive {

/// Visits every TaskSpec in the message, at any depth.
void for_each_task_spec(google::protobuf::Message& message, const std::function<void(v1::TaskSpec&)>& visit);
/// Whether one of them fits.
bool any_task_spec(const google::protobuf::Message& message, const std::function<bool(const v1::TaskSpec&)>& fits);

bool has_spec_hints(const v1::TaskSpec& spec);
void clear_spec_hints(v1::TaskSpec& spec);

/// Moves the context labels to the end of the labels, except those whose keys are there already.
void merge_context_labels(v1::TaskSpec& spec);

/// Clears `retry.has_default_attempts`, which earlier releases did not store.
void clear_attempts_mark(v1::TaskSpec& spec);

}  // namespace hive
