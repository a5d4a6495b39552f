#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hive/v1/files.pb.h"

/// A gathered folder that exceeds the limits of one tree is a list of parts. Each part is an ordinary tree.
namespace hive {

constexpr std::uint32_t gathered_paths_max = 10'000'000;
constexpr std::uint64_t gathered_bytes_max = 256ULL << 40U;

using tree_parts = google::protobuf::RepeatedPtrField<v1::TreePart>;

/// The reference to the folder that consists of these parts.
v1::FileRef reference_to_parts(const tree_parts& parts);

/// The parts that can have entries at or below `path`; all of them if it is empty.
std::vector<v1::FileRef> parts_below(const tree_parts& parts, const std::string& path);

/// The only part that can have a file at `path`. `parts` is not empty.
const v1::FileRef& part_with_file(const tree_parts& parts, const std::string& path);

}  // namespace hive
