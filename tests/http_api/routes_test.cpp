#include "http_api/requests/routes.hpp"

#include <catch2/catch.hpp>

using namespace hive::gateway;

TEST_CASE("a path finds its target, literal parts first") {
  route_table<int> routes;
  routes.add("GET /tasks", 1);
  routes.add("GET /tasks/{id}", 2);
  routes.add("GET /tasks/wait", 3);
  routes.add("POST /tasks/{id}/{action}", 4);
  routes.add("POST /tasks/{id}/cancel", 5);
  const auto target = [&](const char* method, const char* path) {
    const auto found = routes.find(method, path);
    return found.target == nullptr ? 0 : *found.target;
  };
  CHECK(target("GET", "/tasks") == 1);
  CHECK(target("GET", "/tasks/7") == 2);
  CHECK(target("GET", "/tasks/wait") == 3);
  CHECK(target("POST", "/tasks/7/pause") == 4);
  CHECK(target("POST", "/tasks/7/cancel") == 5);
  for (const char* path : {"", "/", "/tasks/", "/tasks//cancel", "/tasks/7/cancel/now", "tasks", "/Tasks"}) {
    INFO(path);
    CHECK(target("GET", path) == 0);
  }
  CHECK(routes.find("GET", "/tasks/7").fields == path_fields{{"id", "7"}});
  CHECK(routes.find("PUT", "/tasks").methods == std::vector<std::string>{"GET"});
}

TEST_CASE("a route that is added again replaces the one before") {
  route_table<int> routes;
  routes.add("GET /a/{x}", 1);
  routes.add("GET /a/{x}", 2);
  CHECK(*routes.find("GET", "/a/b").target == 2);
}
