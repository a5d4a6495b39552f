#include "apps/hivectl/arguments/payload_argument.hpp"

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <string_view>
#include <system_error>
#include <utility>

#include <nlohmann/json.hpp>

#include "base/file_io.hpp"
#include "base/json_scanner.hpp"
#include "base/text_file.hpp"

namespace hive::hivectl {
namespace {

/// tasks.payload_bytes_max is not larger on any node.
constexpr std::size_t payload_bytes_max = 8UL << 20;
constexpr const char* field = "--payload";

bool is_json_type(const std::string& content_type) {
  return content_type.empty() || content_type.find("json") != std::string::npos;
}

result<std::string> read_all(std::istream& from, const std::string& name) {
  std::string bytes = read_up_to(from, payload_bytes_max + 1);
  if (from.bad()) return error{errc::invalid_argument, name + " cannot be read", field};
  if (bytes.size() > payload_bytes_max)
    return error{errc::invalid_argument, name + " is larger than 8 MiB, the largest payload that a node can accept",
                 field};
  return bytes;
}

}  // namespace

result<std::string> read_payload(const std::string& argument) {
  if (argument == "-") return read_all(std::cin, "the standard input");
  if (!argument.starts_with('@')) return argument;
  const std::string path = argument.substr(1);
  std::error_code ignored;
  if (std::filesystem::is_directory(path, ignored))
    return error{errc::invalid_argument, path + " is a folder, not a file", field};
  std::ifstream file{path, std::ios::binary};
  if (!file) {
    const errc code = errno == ENOENT ? errc::not_found : errc::invalid_argument;
    return error{code, "the file " + path + " cannot be opened: " + std::strerror(errno), field};
  }
  return read_all(file, "the file " + path);
}

result<void> check_payload(const std::string& payload, const std::string& content_type) {
  if (payload.empty() || !is_json_type(content_type)) return {};
  const auto checked = check_json(payload);
  // The node stores a payload as bytes, so it may be nested deeper than the scanner allows.
  if (checked || nlohmann::json::accept(payload)) return {};
  return error{errc::invalid_argument, checked.failure().message + "; for plain text, add --content-type text/plain",
               field};
}

std::string decode_json_payload(std::string payload, const std::string& content_type) {
  if (!is_json_type(content_type)) return payload;
  auto text = decode_text_file(payload);
  return text && text->size() != payload.size() && check_json(*text) ? *std::move(text) : std::move(payload);
}

}  // namespace hive::hivectl
