#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "apps/hive-worker/path_state.hpp"
#include "base/external_inputs.hpp"

/// Tools find sidecar files beside a file without being told: `ref.fa.fai` extends the name of `ref.fa`, and `ref.dict`
/// its stem.
namespace hive::apps {

/// A sidecar of up to this size counts by its content, so that writing the same index again causes no miss.
inline constexpr std::uint64_t hashed_sidecar_bytes_max = 1U << 20U;

struct sidecar {
  std::filesystem::path path;
  std::string ending;  // what a regular file adds to the whole name, such as "-wal"; otherwise empty
};

/// Finds the sidecars of inputs, also beside a link's target. Only known formats belong to a stem. The answer
/// does not depend on the other inputs, because a step checks only some of them. Lists each folder once.
class sidecar_finder {
 public:
  /// Empty unless `file` is a regular file.
  std::vector<sidecar> find(const std::filesystem::path& file);

 private:
  struct folder_names {
    std::set<std::string> all;
    std::map<std::string, std::vector<std::string>> by_stem;

    /// The names that add a known format to the stem.
    const std::vector<std::string>& formats_of(const std::string& stem);
  };
  folder_names& names_in(const std::filesystem::path& folder);
  void add_beside(const std::filesystem::path& file, std::vector<sidecar>& found);

  std::map<std::string, folder_names> folders_;
};

/// Adds the sidecars to the state of their file.
void add_sidecar_states(const std::vector<sidecar>& sidecars, const path_request& request, const std::stop_token& stop,
                        input_state& to);

/// Whether the path has the name of one of the input's sidecars.
bool is_sidecar_of(const external_input& input, const std::string& path);

}  // namespace hive::apps
