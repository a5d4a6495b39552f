#pragma once

#include "base/result.hpp"
#include "core/state/machine_state.hpp"
#include "core/validation/annotation_rules.hpp"

/// Internal to core: a task's stage and annotations. They are kept in its status, and no rule depends on them.
namespace hive::core {

/// Whether the spec has first values for them, which are not stored with it.
inline bool has_first_annotations(const v1::TaskSpec& spec) {
  return !spec.stage().empty() || !spec.annotations().empty();
}
v1::TaskSpec without_annotations(v1::TaskSpec spec);

/// Whether the update sets the stage, or sets or removes an annotation.
bool is_annotating(const v1::UpdateTaskStatus& update);

/// Checks the update, and returns the annotations that the task will have after it.
result<annotation_list> merge_annotations(const v1::TaskStatus& status, const v1::UpdateTaskStatus& update);

/// [stores] Sets the update's stage and the merged annotations. Returns false if the task has them already.
bool annotate(context& on, task_id id, v1::TaskStatus& status, const v1::UpdateTaskStatus& update,
              annotation_list merged);

}  // namespace hive::core
