#include "apps/hivectl/results/output_record.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <fstream>
#include <string_view>

#include "base/utf8.hpp"

// The record is a sequence of texts that each end with a NUL: the format, the plan's name, the number of paths, and
// then each path with its content and stamp.
namespace hive::hivectl {
namespace {

constexpr std::string_view record_format = "hive outputs 1";
constexpr std::size_t record_text_bytes_max = 4'096;
constexpr std::size_t record_buffer_bytes = 65'536;

std::string record_path() { return std::string{output_state_folder} + "/written"; }

}  // namespace

result<output_record> read_output_record(const confined_folder& folder) {
  const auto state = folder.inspect(record_path());
  if (!state) return state.failure();
  output_record record;
  if (state->what == path_state::kind::absent) return record;
  std::ifstream file;
  if (state->what == path_state::kind::file) file.open(folder.root() / record_path(), std::ios::binary);
  std::array<char, record_text_bytes_max> buffer{};
  const auto next = [&] { return std::string{file.getline(buffer.data(), buffer.size(), '\0') ? buffer.data() : ""}; };
  const bool is_known = next() == record_format;
  record.plan_name = next();
  const std::string count = next();
  while (is_known && file.peek() != std::ifstream::traits_type::eof() && record.paths.size() < 2 * output_paths_max) {
    const std::string path = next();
    record.paths.emplace_hint(record.paths.end(), path, written_path{next(), next()});
  }
  if (is_known && !file.fail() && count == std::to_string(record.paths.size())) return record;
  return error{errc::failed_precondition,
               "cannot read " + as_utf8((folder.root() / record_path()).string()) +
                   ": remove it together with the earlier outputs, or use another folder",
               "path"};
}

result<void> write_output_record(const confined_folder& folder, const output_record& record) {
  const std::string draft = record_path() + ".new";
  const auto file = folder.open_file(draft, O_WRONLY | O_CREAT | O_TRUNC);
  if (!file) return file.failure();
  std::string bytes;
  const auto add = [&bytes](std::string_view text) { bytes.append(text).push_back('\0'); };
  add(record_format);
  add(record.plan_name);
  add(std::to_string(record.paths.size()));
  for (const auto& [path, written] : record.paths) {
    add(path);
    add(written.content);
    add(written.stamp);
    if (bytes.size() < record_buffer_bytes) continue;
    if (!write_all(file->get(), bytes)) return folder.failure("write", draft);
    bytes.clear();
  }
  if (!write_all(file->get(), bytes) || ::fsync(file->get()) != 0) return folder.failure("write", draft);
  return folder.move(draft, record_path());
}

}  // namespace hive::hivectl
