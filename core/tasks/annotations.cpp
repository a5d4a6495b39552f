#include "core/tasks/annotations.hpp"

#include <algorithm>
#include <set>
#include <string>
#include <string_view>

#include "core/validation/text_rules.hpp"

namespace hive::core {

v1::TaskSpec without_annotations(v1::TaskSpec spec) {
  spec.clear_stage();
  spec.clear_annotations();
  return spec;
}

bool is_annotating(const v1::UpdateTaskStatus& update) {
  return update.has_stage() || !update.annotations().empty() || !update.remove_annotations().empty();
}

result<annotation_list> merge_annotations(const v1::TaskStatus& status, const v1::UpdateTaskStatus& update) {
  if (auto checked = check_text(update.stage(), stage_bytes_max, "stage"); !checked) return checked.failure();
  if (auto checked = check_annotations(update.annotations(), "annotations"); !checked) return checked.failure();
  if (update.remove_annotations_size() > annotations_max) {
    return invalid("remove_annotations", "can list at most " + std::to_string(annotations_max) + " keys");
  }
  std::set<std::string_view> replaced{update.remove_annotations().begin(), update.remove_annotations().end()};
  for (const v1::Label& one : update.annotations()) {
    if (replaced.insert(one.key()).second) continue;
    return invalid("remove_annotations", in_quotes(one.key()) + " cannot be both set and removed");
  }
  annotation_list merged = update.annotations();
  for (const v1::Label& one : status.annotations()) {
    if (!replaced.contains(one.key())) *merged.Add() = one;
  }
  if (auto checked = check_annotations(merged, "annotations"); !checked) return checked.failure();
  sort_annotations(merged);
  return merged;
}

bool annotate(context& on, task_id id, v1::TaskStatus& status, const v1::UpdateTaskStatus& update,
              annotation_list merged) {
  const auto is_same = [](const v1::Label& left, const v1::Label& right) {
    return left.key() == right.key() && left.value() == right.value();
  };
  const annotation_list& before = status.annotations();
  const bool keeps_stage = !update.has_stage() || update.stage() == status.stage();
  if (keeps_stage && std::equal(merged.begin(), merged.end(), before.begin(), before.end(), is_same)) return false;
  if (update.has_stage()) status.set_stage(update.stage());
  status.mutable_annotations()->Swap(&merged);
  emit_task(on, event_name::task_annotated, id, status, {.message = user_text(status.stage())});
  store_status(on, id, status);
  return true;
}

}  // namespace hive::core
