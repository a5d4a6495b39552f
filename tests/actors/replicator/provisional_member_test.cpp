// A member that a release up to 1.4.0 converted from storage format 1, and that may not yet have its leader's state.
#include <catch2/catch.hpp>

#include "tests/actors/replicator/installed_member.hpp"
#include "tests/temporary_folder.hpp"

namespace hive {

TEST_CASE("a member that an earlier release left in the middle of a conversion gets an origin, once") {
  constexpr replication::term_number applied_term = 6;
  const replication::term_number origin_term = GENERATE(6ULL, 7ULL, ~0ULL);
  const test::temporary_folder folder;
  const auto settings = test::installed_member::settings(2, folder.path());
  const auto store = persistence::store::open(test::installed_member::options(folder.path()));
  REQUIRE(store);
  const auto origin_after_start = [&] {
    REQUIRE(prepare_member(**store, settings, 1));
    return replication::table_log_store{*(*store)->write()}.load().origin.id;
  };
  REQUIRE(origin_after_start() == 0);
  {
    const auto tables = (*store)->write();
    replication::table_log_store log{*tables};
    REQUIRE(replication::found_cluster(log, test::installed_member::members()));
    log.save_applied({.index = 2, .term = applied_term, .configuration_index = 2, .members = {}});
    tables->put(core::table::log_meta, "origin_term", core::key{}.u64(origin_term));
    REQUIRE(tables->commit());
  }
  const std::uint64_t origin = origin_after_start();
  CHECK((origin != 0) == (origin_term > applied_term));
  CHECK(origin_after_start() == origin);
  {
    const auto tables = (*store)->write();
    tables->put(core::table::log_meta, "origin_term", "short");
    REQUIRE(tables->commit());
  }
  const auto refused = prepare_member(**store, settings, 1);
  REQUIRE_FALSE(refused);
  CHECK(refused.failure().code == errc::data_loss);
}

}  // namespace hive
