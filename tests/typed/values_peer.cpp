// The C++ side of python/tests/conformance/test_cpp_values.py. With the argument "node", it only holds a test node.
#include <fstream>
#include <iostream>

#include "client/hive.hpp"
#include "client/test_node.hpp"
#include "tests/typed/every_value.hpp"

namespace {

struct parcel {
  every::value value;
  hive::file attachment;
};
struct tour {
  std::string language;
  parcel content;
};
struct copying {
  hive::file source;
  std::string folder;
};

constexpr hive::task<parcel(parcel)> echo{"cpp.echo"};
constexpr hive::workflow<parcel(parcel)> flow{"cpp.flow"};
constexpr hive::workflow<parcel(tour)> visit{"cpp.visit"};
constexpr hive::task<hive::file(copying)> append{"cpp.append"};

}  // namespace

int main(int count, char** /*arguments*/) {
  if (count > 1) {
    const hive::test_node node;
    std::cout << node.url() << std::endl;
    return std::cin.get();
  }
  hive::app app{"cpp", {.slots = 2, .replay_always = true}};
  app.on(echo, [](parcel given) { return given; });
  app.on(flow, [](hive::context& ctx, const parcel& given) {
    return ctx.step(
        "keep", [](parcel kept) { return kept; }, given);
  });
  app.on(visit, [](hive::context& ctx, const tour& given) {
    const std::string task_type = given.language + ".echo";
    const std::string workflow_type = given.language + ".flow";
    const parcel echoed = ctx.call(hive::task<parcel(parcel)>{task_type.c_str()}, given.content);
    return ctx.call(hive::workflow<parcel(parcel)>{workflow_type.c_str()}, echoed);
  });
  app.on(append, [&app](const copying& given) {
    const std::string path = given.folder + "/copy";
    app.download(given.source, path);
    std::ofstream{path, std::ios::app} << " and C++";
    return app.upload(path);
  });
  return app.work();
}
