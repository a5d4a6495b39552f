#include "plan_files/file_text.hpp"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <system_error>
#include <utility>

#include "base/text_file.hpp"
#include "base/utf8.hpp"
#include "core/validation/limits.hpp"
#include "plan_files/plan_files.hpp"
#include "plan_files/yaml/yaml_reader.hpp"

namespace hive::plan_files {

result<std::string> read_file_text(const std::string& path) {
  std::string text;
  std::ifstream file;
  if (path != "-") {
    file.open(path, std::ios::binary);
    if (!file) return error{errc::not_found, path + ": cannot be opened; is the path right?", {}};
    std::error_code unknown;
    const auto bytes = std::filesystem::file_size(path, unknown);
    if (!unknown) text.reserve(std::min<std::uint64_t>(bytes, plan_file_bytes_max) + 1);
  }
  std::istream& from = path == "-" ? std::cin : file;
  std::string part(1 << 16, '\0');
  while (from.read(part.data(), static_cast<std::streamsize>(part.size())) || from.gcount() > 0) {
    text.append(part, 0, static_cast<std::size_t>(from.gcount()));
    if (text.size() > plan_file_bytes_max) {
      return error{errc::resource_exhausted,
                   path + ": is larger than " + std::to_string(plan_file_bytes_max >> 20) + " MiB",
                   {}};
    }
  }
  if (from.bad()) return error{errc::invalid_argument, path + ": cannot be read (is it a folder?)", {}};
  auto decoded = decode_text_file(std::move(text));
  if (!decoded) return error{errc::invalid_argument, path + ": " + decoded.failure().message, {}};
  return decoded;
}

std::string plan_name_of(const std::string& path) {
  if (path == "-") return "stdin";
  std::string name = path.substr(path.find_last_of('/') + 1);
  const std::size_t dot = name.find_last_of('.');
  if (dot != std::string::npos && dot > 0) name.resize(dot);
  // A file's name may hold what a plan's may not.
  name = as_utf8(std::move(name));
  std::replace_if(
      name.begin(), name.end(),
      [](char letter) {
        return has_control_character({&letter, 1});
      },
      ' ');
  return std::string{cut_utf8(name, core::core_limits{}.name_bytes_max)};
}

result<packed_plan> read_named_file(const std::string& path, const text_reader& read) {
  const result<std::string> text = read_file_text(path);
  if (!text) return text.failure();
  result<packed_plan> plan = read(*text, path == "-" ? "stdin" : path);
  if (plan && plan->head().name().empty()) plan->head().set_name(plan_name_of(path));
  return plan;
}

}  // namespace hive::plan_files
