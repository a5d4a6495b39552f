// A program written against the SDK of release 1.2.0. Every later release must compile and run it unchanged.
#include <hive/base/packed_plan.hpp>
#include <hive/client/client.hpp>
#include <hive/client/files.hpp>
#include <hive/client/worker.hpp>
#include <hive/config/config.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tests/releases/any_value.hpp"

namespace hive {

/// Compiled and linked, never called.
void call_every_method() {
#include "tests/releases/1.2.0/client_calls.inc"
}

/// Compiled and linked, never called.
void call_every_new_file_method(const file_client& files) {
  transfer_options options;
  options.follows_links = true;
  const std::vector<scanned_file> scanned{{.path = "path", .listing = v1::TreeListing{}, .reference = v1::FileRef{}}};
  const file_client::part_visitor visit = [](const std::string&, const v1::TreeListing&) { return result<void>{}; };
  use<result<v1::FileRef>>(files.put_paths("root", {"path"}));
  use<result<v1::FileRef>>(files.put_paths("root", {"path"}, options));
  use<result<scanned_file>>(file_client::scan("path"));
  use<result<scanned_file>>(file_client::scan("path", options));
  use<result<void>>(files.put_all(scanned));
  use<result<void>>(files.put_all(scanned, options));
  use<result<void>>(files.get_entries("tree", v1::TreeListing{}, "path"));
  use<result<void>>(files.get_entries("tree", v1::TreeListing{}, "path", options));
  use<result<void>>(files.for_each_part("tree", visit));
  use<result<void>>(files.for_each_part("tree", visit, options));
}

/// Compiled and linked, never called.
void read_every_new_field(const backup_summary& backup, const task_place& move) {
  use<std::uint64_t>(backup.bytes + backup.piece_bytes + backup.pieces + backup.pieces_missing);
  use<std::optional<std::string>>(move.version);
}

}  // namespace hive

int main() {
  const hive::worker worker(
      {.name = "named", .keeps_markers = true, .has_durable_functions = false, .features = {"output_globs"}});
  return worker.status() == hive::worker_status::idle ? 0 : 1;
}
