#include "actors/files/file_operations.hpp"

#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <caf/actor_cast.hpp>
#include <caf/actor_system.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/send.hpp>
#include <catch2/catch.hpp>

#include "actors/files/open_uploads.hpp"
#include "base/file_tree.hpp"
#include "base/store_names.hpp"
#include "core/checker/check.hpp"
#include "core/records/file_rows.hpp"
#include "core/state/rules_level.hpp"
#include "tests/actors/memory_store.hpp"
#include "wire/messages/system_config.hpp"

namespace hive {
namespace {

struct store_in_memory final : piece_store {
  result<void> put(const std::string& name, std::string_view bytes) override {
    objects[name] = bytes;
    return {};
  }
  result<std::string> get(const std::string& name) override {
    if (!objects.contains(name)) return error{errc::not_found, "no such object", {}};
    return objects[name];
  }
  result<std::uint64_t> size_of(const std::string& name) override {
    const auto bytes = get(name);
    if (!bytes) return bytes.failure();
    return std::uint64_t{bytes->size()};
  }
  result<std::vector<std::string>> list(const std::string& prefix) override {
    std::vector<std::string> names;
    for (const auto& [name, bytes] : objects) {
      if (name.starts_with(prefix)) names.push_back(name);
    }
    return names;
  }
  result<void> remove(const std::string& name) override {
    objects.erase(name);
    return {};
  }
  [[nodiscard]] std::uint64_t room_bytes() const override { return room; }

  std::map<std::string, std::string> objects;
  std::uint64_t room = 1ULL << 30U;
};

/// The operations of a leader, with a writer that applies each command at once. The test waits for every answer, so
/// only one thread works at a time.
class file_node {
 public:
  explicit file_node(std::uint64_t bytes_max = 0) {
    context->store = &tables;
    context->pieces = store;
    context->config.files.bytes_max = bytes_max;
    context->work_admission = std::make_shared<admission>(1000, 16 << 20);
    REQUIRE(rules_.load(*tables.read()));
    v1::Command raise;
    raise.mutable_raise_rules()->set_level(core::rules_level_max);
    REQUIRE(is_ok(apply(raise).status()));
    writer_ = system_.spawn([this] { return writer(); });
    files.emplace(system_, context, caf::actor_cast<ledger_actor>(writer_), caf::actor_cast<replicator_actor>(writer_));
  }
  ~file_node() {
    caf::anon_send_exit(writer_, caf::exit_reason::kill);
    CHECK(core::check(*tables.read()).violations().empty());
  }
  file_node(const file_node&) = delete;
  file_node& operator=(const file_node&) = delete;

  v1::Outcome apply(v1::Command command) {
    command.set_time_unix_ms(now_unix_ms);
    const auto change = tables.write();
    core::effects out;
    v1::Outcome outcome = rules_.apply(command, *change, out);
    rules_.flush(*change);
    static_cast<void>(change->commit());
    return outcome;
  }

  static v1::WantPiecesRequest announcement(const std::vector<std::string>& contents) {
    v1::WantPiecesRequest request;
    for (const std::string& content : contents) {
      v1::WantedPiece& piece = *request.add_pieces();
      piece.set_hash(sha256_hex(content));
      piece.set_bytes(static_cast<std::uint32_t>(content.size()));
    }
    return request;
  }
  result<v1::WantPiecesResponse> announce(const std::vector<std::string>& contents) {
    auto request = announcement(contents);
    return files->serve(request);
  }
  result<v1::PutPieceResponse> put(const std::string& content) {
    v1::PutPieceRequest request;
    request.set_hash(sha256_hex(content));
    request.set_data(content);
    return files->serve(request);
  }
  /// Uploads the file "content", which the functions below are about.
  void upload() {
    if (!announce({"content"})->missing().empty()) REQUIRE(put("content"));
    v1::AddTreeRequest request;
    request.add_entries()->set_bytes(std::string_view{"content"}.size());
    request.mutable_entries(0)->add_pieces(hash);
    const auto added = files->serve(request);
    REQUIRE(added);
    tree_ = added->file().tree();
  }
  /// The content, or the code of the failure.
  std::string read() {
    v1::GetPieceRequest request;
    request.set_tree(tree_);
    request.set_hash(hash);
    const auto got = files->serve(request);
    return got ? got->data() : to_string(got.failure().code);
  }
  [[nodiscard]] v1::PieceRecord piece() { return *core::read_piece(*tables.read(), hash); }
  [[nodiscard]] std::string name() { return store_object_name(hash, piece().generation()); }
  [[nodiscard]] bool is_whole() { return core::read_tree(*tables.read(), tree_)->pieces_missing() == 0; }
  [[nodiscard]] v1::FileStoreStatus totals() { return core::read_file_ledger(*tables.read()).totals(); }
  /// Leaves the rows that release 1.1.0 wrote when it missed the piece: it gave the piece a new name, and marked the
  /// old object for removal.
  void give_up_piece() {
    v1::Command command;
    command.mutable_change_files()->mutable_damaged()->set_hash(hash);
    command.mutable_change_files()->mutable_damaged()->set_generation(piece().generation());
    REQUIRE(is_ok(apply(command).status()));
    const auto change = tables.write();
    v1::FileLedger ledger = core::read_file_ledger(*change);
    v1::PieceRecord record = piece();
    change->put(core::table::file_trash, core::key{}.u64(record.generation()), hash);
    ledger.mutable_totals()->set_pieces_to_remove(1);
    ledger.set_generations(ledger.generations() + 1);
    record.set_generation(ledger.generations());
    change->put(core::table::file_piece, hash, record.SerializeAsString());
    change->put(core::table::meta, core::file_ledger_key, ledger.SerializeAsString());
    REQUIRE(change->commit());
  }

  const std::string hash = sha256_hex("content");
  std::int64_t now_unix_ms = 1'700'000'000'000;
  test::memory_store tables;
  std::shared_ptr<store_in_memory> store = std::make_shared<store_in_memory>();
  service_context_ptr context = std::make_shared<service_context>();
  /// Committed by an earlier leader, and applied before a read barrier is answered.
  std::vector<v1::Command> unapplied;

 private:
  caf::behavior writer() {
    return {[this](const ledger_request_ptr& request) {
              auto reply = std::make_shared<ledger_reply>();
              reply->outcomes.push_back(apply(request->commands.front()));
              return reply;
            },
            [this](const v1::ReadBarrierRequest&) {
              for (const v1::Command& command : std::exchange(unapplied, {})) apply(command);
              return v1::ReadBarrierResponse{};
            }};
  }

  core::machine rules_;
  std::string tree_;
  system_config settings_;
  caf::actor_system system_{settings_};
  caf::actor writer_;

 public:
  std::optional<file_operations> files;
};

}  // namespace

TEST_CASE("a piece that was absent or half copied keeps its name, and is read once it is whole") {
  file_node node;
  node.upload();
  const std::string name = node.name();
  node.store->objects.erase(name);
  CHECK(node.read() == "data_loss");
  CHECK_FALSE(node.is_whole());
  node.store->objects[name] = "con";
  CHECK(node.read() == "data_loss");
  node.files->tidy(true);
  CHECK(node.totals().pieces_to_remove() == 0);
  node.store->objects.at(name) += "tent";
  CHECK(node.read() == "content");
  CHECK(node.name() == name);
  CHECK(node.is_whole());
  CHECK(node.announce({"content"})->missing().empty());
}

TEST_CASE("an upload that makes progress outlasts its hold, and an idle one does not") {
  file_node node;
  node.context->config.files.hold_ms = 2;  // so short that every piece renews it
  const auto pass = [&node](std::int64_t ms) {
    node.now_unix_ms += ms;
    v1::Command tick;
    tick.mutable_tick()->set_limit(100);
    node.apply(tick);
  };
  const std::vector<std::string> contents{"a", "b", "c", "d", "e"};
  REQUIRE(node.announce(contents));
  REQUIRE(node.announce({"idle"}));
  for (const std::string& content : contents) {
    pass(1);
    REQUIRE(node.put(content));
  }
  CHECK(node.totals().pieces() == contents.size());
  CHECK_FALSE(node.put("idle"));
  pass(3);
  CHECK(node.totals().pieces() == 0);
}

TEST_CASE("an upload is renewed at intervals, for its own pieces, and while it is among the newest") {
  using std::chrono::milliseconds;
  open_uploads uploads;
  const open_uploads::time_point start;
  const auto announce = [&](const std::vector<std::string>& hashes) {
    v1::WantPiecesRequest request;
    v1::WantPiecesResponse answer;
    for (const std::string& hash : hashes) {
      request.add_pieces()->set_hash(hash);
      answer.add_missing(hash);
    }
    uploads.add(request, answer, start);
  };
  const auto pieces_renewed = [&](const std::string& hash, int at_ms) {
    const auto due = uploads.note_arrival(hash, start + milliseconds{at_ms}, milliseconds{10});
    return due ? due->pieces_size() : 0;
  };
  announce({"a", "b", "c", "d", "shared"});
  announce({"shared", "e", "e"});
  CHECK(pieces_renewed("a", 9) == 0);
  CHECK(pieces_renewed("b", 10) == 5);
  CHECK(pieces_renewed("c", 19) == 0);
  CHECK(pieces_renewed("b", 20) == 0);  // it has arrived before
  CHECK(pieces_renewed("shared", 20) == 3);

  announce(std::vector<std::string>(open_uploads::pieces_max - 3, "many"));
  CHECK(pieces_renewed("d", 30) == 0);
  CHECK(pieces_renewed("e", 30) == 3);
}

TEST_CASE("an upload replaces a lost piece") {
  file_node node;
  node.upload();
  node.store->objects[node.name()] = "changed";
  CHECK(node.read() == "data_loss");
  node.upload();
  CHECK(node.read() == "content");
  CHECK(node.store->objects.size() == 2);  // with the mark
}

TEST_CASE("an upload replaces a lost piece whose generation is above those of a restored cluster") {
  file_node node;
  node.upload();
  const auto set_generations = [&](std::uint64_t generations) {
    const auto change = node.tables.write();
    v1::FileLedger ledger = core::read_file_ledger(*change);
    ledger.set_generations(generations);
    change->put(core::table::meta, core::file_ledger_key, ledger.SerializeAsString());
    static_cast<void>(change->commit());
  };
  set_generations(node.piece().generation() - 1'000);
  node.store->objects.erase(node.name());
  if (GENERATE(false, true)) CHECK(node.read() == "data_loss");
  node.upload();
  CHECK(node.read() == "content");
  CHECK(node.is_whole());
}

TEST_CASE("the leader records a loss, and notices a piece that is back without a read") {
  file_node node;
  node.upload();
  auto object = node.store->objects.extract(node.name());
  CHECK(node.read() == "data_loss");
  CHECK_FALSE(node.is_whole());
  node.store->objects.insert(std::move(object));
  node.files->tidy(true);
  CHECK(node.is_whole());
}

TEST_CASE("a piece that release 1.1.0 gave up is not removed, and is found under its old name") {
  file_node node;
  node.upload();
  const std::string old_name = node.name();
  node.give_up_piece();
  REQUIRE(node.name() != old_name);
  REQUIRE(node.totals().pieces_to_remove() == 1);

  SECTION("it is back before its removal") { node.files->tidy(false); }
  SECTION("it is half copied at its removal") {
    node.store->objects[old_name] = "con";
    node.files->tidy(false);
    CHECK(node.totals().pieces_to_remove() == 0);
    node.store->objects.at(old_name) += "tent";
  }
  SECTION("the disk has no room for its new name") {
    const std::uint64_t room = std::exchange(node.store->room, 0);
    node.files->tidy(false);
    CHECK(node.read() == "content");
    node.store->room = room;
  }
  CHECK(node.read() == "content");
  CHECK(node.is_whole());
  node.files->tidy(false);
  CHECK(node.store->objects.contains(node.name()));
  CHECK_FALSE(node.store->objects.contains(old_name));
}

TEST_CASE("an object of another cluster repairs a piece, and stays") {
  file_node node;
  node.upload();
  const std::string other = store_object_name(node.hash, GENERATE(std::uint64_t{1}, ~std::uint64_t{0}));
  node.store->objects.erase(node.name());
  node.store->objects[other] = "content";
  node.store->objects[store_object_name(node.hash, 0)] = "damaged";
  CHECK(node.read() == "content");
  node.files->tidy(true);
  CHECK(node.store->objects[node.name()] == "content");
  CHECK(node.store->objects.contains(other));
  CHECK(node.totals().pieces_damaged() == 0);
}

TEST_CASE("no piece counts as lost until an empty or foreign store is adopted") {
  file_node node;
  node.upload();
  node.store->objects.clear();
  CHECK(node.read() == "unavailable");
  CHECK(node.announce({"new"}).failure().code == errc::unavailable);
  CHECK(node.store->objects.empty());

  node.store->objects[store_mark_name] = "<html>";
  CHECK(node.announce({"new"}).failure().code == errc::unavailable);
  CHECK_THAT(node.context->file_store_trouble.get(), Catch::Contains("does not hold a mark"));

  node.store->objects[store_mark_name] = sha256_hex("of the cluster before the restore");
  CHECK(node.read() == "unavailable");
  v1::CheckFilesRequest check;
  CHECK(node.files->serve(check)->missing_size() == 1);
  CHECK(node.is_whole());

  v1::AdoptFileStoreRequest adopt;
  REQUIRE(node.files->serve(adopt));
  CHECK(node.read() == "data_loss");
  CHECK_FALSE(node.is_whole());
  CHECK(node.context->file_store_trouble.get().empty());
}

TEST_CASE("a quick check finds a piece of the wrong size, and only a full check one with other bytes") {
  file_node node;
  node.upload();
  v1::CheckFilesRequest quick;
  quick.set_sizes_only(true);
  node.store->objects[node.name()] = "con";
  CHECK(node.files->serve(quick)->missing_size() == 1);
  node.store->objects[node.name()] = "content";
  CHECK(node.files->serve(quick)->missing_size() == 0);
  node.store->objects[node.name()] = "changed";
  CHECK(node.files->serve(quick)->missing_size() == 0);
  v1::CheckFilesRequest check;
  CHECK(node.files->serve(check)->missing_size() == 1);
}

TEST_CASE("an announcement of several commands is held whole or not at all") {
  constexpr std::uint64_t count = 2'500;
  std::vector<std::string> contents;
  for (std::uint64_t i = 0; i < count; ++i) contents.push_back(std::to_string(1'000 + i));
  const std::uint64_t bytes_max = GENERATE_COPY(4 * count - 1, 4 * count / 2, 4 * count);
  file_node node{bytes_max};
  const auto answer = node.announce(contents);
  if (bytes_max == 4 * count) {
    CHECK(answer->missing_size() == count);
    CHECK(node.totals().bytes() == bytes_max);
  } else {
    CHECK(answer.failure().code == errc::resource_exhausted);
    CHECK(node.totals().bytes() == 0);
  }
}

TEST_CASE("uploads stop when the disk has no room for them, and the status says so") {
  file_node node;
  REQUIRE(node.announce({"announced"}));
  node.store->room = 4;
  CHECK(node.put("announced").failure().code == errc::resource_exhausted);
  CHECK(node.announce({"too long"}).failure().code == errc::resource_exhausted);
  CHECK(node.totals().pieces() == 1);
  REQUIRE(node.announce({"fits"}));
  REQUIRE(node.put("fits"));
  CHECK_THAT(node.context->file_store_trouble.get(), Catch::StartsWith("the file store is full"));
  node.store->room = piece_bytes_max;
  node.files->tidy(false);
  CHECK(node.context->file_store_trouble.get().empty());
}

TEST_CASE("a new leader takes a piece whose announcement it has not applied yet") {
  file_node node;
  node.upload();
  v1::ChangeFiles& earlier = *node.unapplied.emplace_back().mutable_change_files();
  *earlier.mutable_want() = file_node::announcement({"announced"});
  earlier.set_hold_ms(60'000);
  CHECK(node.put("announced"));
  CHECK(node.put("never announced").failure().code == errc::failed_precondition);
}

}  // namespace hive
