#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

constexpr int group_columns_max = 16;
constexpr std::uint64_t name_by_bytes_max = 4096;
constexpr int item_sources_max = 16;  // steps in items_of

constexpr std::uint32_t items_max = 1'000'000;  // of an array

/// What can be said of an array before its templates have their values. invalid_argument with the field's path.
std::optional<error> check_fan_out(const v1::FanOut& fan_out, std::uint64_t bytes_max, const std::string& path);

/// As people write them: "1-1000", and "10" or "5%". invalid_argument that says what is wrong with the text.
result<void> set_range(std::string_view text, v1::FanOut& fan_out);
result<void> set_max_failures(std::string_view text, v1::FanOut& fan_out);

}  // namespace hive::core
