#include <atomic>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <string>
#include <thread>
#include <vector>

#include <catch2/catch.hpp>

#include "apps/hived/file_store/file_store.hpp"
#include "tests/temporary_folder.hpp"

namespace hive::apps {

TEST_CASE("writers of one object never disturb each other") {
  const test::temporary_folder folder;
  const auto store = make_folder_store(folder.path(), /*is_shared=*/true, folder.path());
  // The store's mark is the one name with changing content. Different sizes also show a file that two have written to.
  const std::vector<std::string> contents{"short", std::string(100'000, 'l')};
  std::atomic<int> faults{0};
  std::vector<std::jthread> writers;
  for (const std::string& content : contents) {
    writers.emplace_back([&] {
      for (int i = 0; i < 20; ++i) {
        const bool is_written = store->put("name", content).has_value();
        const auto got = store->get("name");
        if (!is_written || !got || (*got != contents[0] && *got != contents[1])) ++faults;
      }
    });
  }
  writers.clear();
  CHECK(faults == 0);
  CHECK(*store->list("") == std::vector<std::string>{"name"});
}

TEST_CASE("a failed write leaves nothing, and the unfinished file of a crash goes after a day") {
  const test::temporary_folder folder;
  const auto store = make_folder_store(folder.path(), /*is_shared=*/true, folder.path());
  std::filesystem::create_directory(folder.path() / "taken");
  CHECK_FALSE(store->put("taken", "bytes"));
  CHECK(store->list(".")->empty());

  for (const char* name : {".upload-old.part", ".upload-new.part", "old"}) std::ofstream{folder.path() / name} << "x";
  for (const char* name : {".upload-old.part", "old"})
    last_write_time(folder.path() / name, std::filesystem::file_time_type::clock::now() - std::chrono::hours{25});
  store->remove_leftovers();
  CHECK(*store->list(".") == std::vector<std::string>{".upload-new.part"});
  CHECK(*store->size_of("old") == 1);
}

}  // namespace hive::apps
