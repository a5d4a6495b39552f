// installer FOLDER COPY MARK: takes the state in the file COPY for that of the member in FOLDER, as a replicator does
// that has fallen behind, commits to it, and then makes the file MARK. For a test that ends it at any write
// (power_cut.hpp).
#include <algorithm>
#include <cstdio>
#include <fstream>

#include "actors/replicator/snapshot_stage.hpp"
#include "tests/actors/replicator/installed_member.hpp"
#include "tests/temporary_folder.hpp"

using namespace hive;
using test::installed_member;

namespace {

constexpr std::size_t piece_bytes = 256UL << 10;

result<void> fetch(snapshot_stage& stage, const std::string& copy) {
  for (std::size_t offset = 0; offset < copy.size(); offset += piece_bytes) {
    const bool is_last = offset + piece_bytes >= copy.size();
    if (auto written = stage.write({offset, copy.substr(offset, piece_bytes), is_last}); !written)
      return written.failure();
  }
  return {};
}

result<void> install(const std::filesystem::path& folder, const std::string& copy, const char* mark) {
  const auto settings = installed_member::settings(2, folder);
  const auto store = persistence::store::open_replaceable(installed_member::options(folder));
  if (!store) return store.failure();
  if (auto prepared = prepare_member(**store, settings, 5); !prepared) return prepared.failure();
  snapshot_stage stage{settings, **store};
  if (auto fetched = fetch(stage, copy); !fetched) return fetched;
  if (auto done = install_copy(**store, stage.folder(), installed_member::swap(), settings); !done) return done;
  {
    const auto transaction = (*store)->write();
    installed_member::put_state(*transaction, "newer");
    if (auto done = transaction->commit(); !done) return done;
  }
  std::ofstream{mark} << "done";
  return (*store)->close();
}

}  // namespace

int main(int, char** arguments) {
  const auto done = install(arguments[1], test::read_text(arguments[2]), arguments[3]);
  if (!done) std::fprintf(stderr, "%s\n", to_string(done.failure()).c_str());
  return done ? 0 : 1;
}
