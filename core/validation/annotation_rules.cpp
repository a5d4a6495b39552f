#include "core/validation/annotation_rules.hpp"

#include <algorithm>
#include <set>
#include <string>
#include <string_view>

#include "core/validation/text_rules.hpp"

namespace hive::core {

result<void> check_annotations(const annotation_list& annotations, const field_path& path) {
  if (annotations.size() > annotations_max) {
    return invalid(path, "a task can have at most " + std::to_string(annotations_max) + ", got " +
                             std::to_string(annotations.size()));
  }
  std::set<std::string_view> keys;
  std::uint64_t bytes = 0;
  for (int i = 0; i < annotations.size(); ++i) {
    const v1::Label& one = annotations[i];
    const std::string at = path + index_path(i);
    if (auto checked = check_name(one.key(), annotation_key_bytes_max, at + ".key"); !checked) return checked;
    if (auto checked = check_text(one.value(), annotations_bytes_max, at + ".value"); !checked) return checked;
    if (!keys.insert(one.key()).second) return invalid(at + ".key", in_quotes(one.key()) + " is given twice");
    bytes += one.key().size() + one.value().size();
  }
  if (bytes <= annotations_bytes_max) return {};
  return invalid(path, "keys and values can have " + std::to_string(annotations_bytes_max) + " bytes in all, got " +
                           std::to_string(bytes));
}

result<void> check_spec_annotations(const v1::TaskSpec& spec, const field_path& path) {
  if (auto checked = check_text(spec.description(), description_bytes_max, path + "description"); !checked) {
    return checked;
  }
  if (auto checked = check_text(spec.stage(), stage_bytes_max, path + "stage"); !checked) return checked;
  return check_annotations(spec.annotations(), path + "annotations");
}

void sort_annotations(annotation_list& annotations) {
  std::sort(annotations.pointer_begin(), annotations.pointer_end(),
            [](const v1::Label* left, const v1::Label* right) { return left->key() < right->key(); });
}

}  // namespace hive::core
