#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/packed_plan.hpp"
#include "base/result.hpp"

namespace hive::plan_files {

/// Makes a plan of a text; errors name the file.
using text_reader = std::function<result<packed_plan>(std::string_view text, const std::string& file_name)>;

/// The whole file ("-": the standard input) as UTF-8, within plan_file_bytes_max. Errors name the file.
result<std::string> read_file_text(const std::string& path);

/// The name of a plan whose file gives it none.
std::string plan_name_of(const std::string& path);

/// Reads the whole file ("-": the standard input), within plan_file_bytes_max. A plan without a name takes the file's,
/// without folder and extension.
result<packed_plan> read_named_file(const std::string& path, const text_reader& read);

}  // namespace hive::plan_files
