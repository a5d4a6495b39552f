#pragma once

#include <cstdint>

#include "base/result.hpp"
#include "core/validation/field_path.hpp"
#include "hive/v1/task.pb.h"

/// The limits of what users write on a task for people and tools: its description, stage and annotations.
namespace hive::core {

using annotation_list = google::protobuf::RepeatedPtrField<v1::Label>;

constexpr std::uint32_t description_bytes_max = 64 << 10;
constexpr std::uint32_t stage_bytes_max = 128;
constexpr int annotations_max = 64;
constexpr std::uint32_t annotation_key_bytes_max = 128;
constexpr std::uint32_t annotations_bytes_max = 64 << 10;  // keys and values together

/// Checks the number, the keys and the total size; invalid_argument names the field below `path`.
result<void> check_annotations(const annotation_list& annotations, const field_path& path);

/// Checks the description, the stage and the annotations of a spec.
result<void> check_spec_annotations(const v1::TaskSpec& spec, const field_path& path);

/// Sorts by key, which is the stored order.
void sort_annotations(annotation_list& annotations);

}  // namespace hive::core
