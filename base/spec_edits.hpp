#pragma once

#include <set>
#include <string>

#include "hive/v1/task.pb.h"

namespace hive {

/// Moves the context labels to the end of the labels, except those whose keys are there already.
inline void merge_context_labels(v1::TaskSpec& spec) {
  std::set<std::string> keys;
  for (const v1::Label& label : spec.labels()) keys.insert(label.key());
  for (const v1::Label& label : spec.context_labels()) {
    if (!keys.contains(label.key())) *spec.add_labels() = label;
  }
  spec.clear_context_labels();
}

/// Clears `retry.has_default_attempts`, which earlier releases did not store.
inline void clear_attempts_mark(v1::TaskSpec& spec) {
  if (spec.has_retry()) spec.mutable_retry()->clear_has_default_attempts();
}

}  // namespace hive
