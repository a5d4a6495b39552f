# What `cmake --install` puts where.
#   component sdk:      libraries and headers of the client side, the package for find_package(hive), and the pkg-config files
#   component programs: hived, hivectl, hive-worker, GCC's C++ library, the sample configuration
#   component wheel:    the programs inside the Python package hive_orchestration_server; only when named
# Headers lie under include/hive, and only those that users are to include (cmake/HivePublicHeaders.cmake). Inside of them
# "client/types.hpp" becomes <hive/client/types.hpp>, so that a consumer's own headers cannot shadow them.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

set(hive_package_folder ${CMAKE_INSTALL_LIBDIR}/cmake/hive)
set(hive_header_folder ${CMAKE_INSTALL_INCLUDEDIR}/hive)

set(sdk_targets)
foreach(name IN ITEMS proto base operations config gate messages client)
  if(TARGET hive_${name})
    list(APPEND sdk_targets hive_${name})
  endif()
endforeach()
install(TARGETS ${sdk_targets} EXPORT hive ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT sdk)

# hive::shared: the same objects as one shared library, for a process in which several modules use hive. The ABI changes
# with every release, so the library has the full version in its name, and a folder of its own.
list(TRANSFORM sdk_targets REPLACE ".+" "$<TARGET_OBJECTS:\\0>" OUTPUT_VARIABLE sdk_objects)
list(FILTER sdk_objects EXCLUDE REGEX hive_proto)  # it is made of other targets' objects, so its archive is linked
add_library(hive_shared SHARED ${sdk_objects})
set_target_properties(hive_shared PROPERTIES OUTPUT_NAME hive EXPORT_NAME shared VERSION ${PROJECT_VERSION} LINKER_LANGUAGE CXX)
target_compile_features(hive_shared INTERFACE cxx_std_20)
target_include_directories(hive_shared INTERFACE $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_link_libraries(hive_shared PUBLIC protobuf::libprotobuf CAF::core CAF::io spdlog::spdlog fmt::fmt Threads::Threads
                                  PRIVATE $<LINK_LIBRARY:WHOLE_ARCHIVE,hive_proto> tomlplusplus::tomlplusplus OpenSSL::SSL)
target_link_options(hive_shared PRIVATE LINKER:-z,nodelete)  # its threads outlive a dlclose
install(TARGETS hive_shared EXPORT hive LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR}/hive COMPONENT sdk)
install(EXPORT hive NAMESPACE hive:: FILE hiveTargets.cmake DESTINATION ${hive_package_folder} COMPONENT sdk)

foreach(name IN LISTS hive_public_messages)
  install(FILES ${PROJECT_BINARY_DIR}/proto/generated/hive/v1/${name}.pb.h DESTINATION ${hive_header_folder}/v1 COMPONENT sdk)
  install(FILES proto/hive/v1/${name}.proto DESTINATION ${CMAKE_INSTALL_DATADIR}/hive/proto/hive/v1 COMPONENT sdk)
endforeach()
install(CODE "set(headers \"${hive_public_headers}\")
set(source \"${PROJECT_SOURCE_DIR}\")
set(target \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${hive_header_folder}\")" COMPONENT sdk)
install(SCRIPT ${CMAKE_CURRENT_LIST_DIR}/InstallHeaders.cmake COMPONENT sdk)
install(FILES ${hive_entry_headers} DESTINATION ${hive_header_folder} COMPONENT sdk)

configure_package_config_file(${CMAKE_CURRENT_LIST_DIR}/hiveConfig.cmake.in ${PROJECT_BINARY_DIR}/hiveConfig.cmake
                              INSTALL_DESTINATION ${hive_package_folder})
write_basic_package_version_file(${PROJECT_BINARY_DIR}/hiveConfigVersion.cmake COMPATIBILITY AnyNewerVersion)
install(FILES ${PROJECT_BINARY_DIR}/hiveConfig.cmake ${PROJECT_BINARY_DIR}/hiveConfigVersion.cmake cmake/FindCAF.cmake
              cmake/HiveCheckCxxLibrary.cmake
        DESTINATION ${hive_package_folder} COMPONENT sdk)

# The prefix is found from the file's own place, because `cmake --install --prefix` chooses it later.
file(RELATIVE_PATH hive_pkg_config_to_prefix ${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig ${CMAKE_INSTALL_PREFIX})
string(REGEX REPLACE "/$" "" hive_pkg_config_to_prefix ${hive_pkg_config_to_prefix})
list(REVERSE sdk_targets)  # the linker needs each library before those that it uses
list(TRANSFORM sdk_targets PREPEND -l OUTPUT_VARIABLE hive_pkg_config_libraries)
list(JOIN hive_pkg_config_libraries " " hive_pkg_config_libraries)
configure_file(${CMAKE_CURRENT_LIST_DIR}/hive.pc.in hive.pc @ONLY)
set(hive_pkg_config_libraries "-L\${libdir}/hive -Wl,-rpath,\${libdir}/hive -lhive")
configure_file(${CMAKE_CURRENT_LIST_DIR}/hive.pc.in hive-shared.pc @ONLY)
install(FILES ${PROJECT_BINARY_DIR}/hive.pc ${PROJECT_BINARY_DIR}/hive-shared.pc
        DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT sdk)

# Debian's C++ library is older than the compiler's, so the programs bring their own. scripts/dev/packaging reads
# HIVE_CXX_LIBRARY and HIVE_GCC_VERSION.
block()
  separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_FLAGS}")
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} ${flags} -print-file-name=libstdc++.so
                  OUTPUT_VARIABLE library OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  file(REAL_PATH ${library} library)
  set(HIVE_CXX_LIBRARY ${library} CACHE INTERNAL "")
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} ${flags} -print-libgcc-file-name
                  OUTPUT_VARIABLE libgcc COMMAND_ERROR_IS_FATAL ANY)
  cmake_path(GET libgcc PARENT_PATH folder)
  cmake_path(GET folder FILENAME version)
  set(HIVE_GCC_VERSION ${version} CACHE INTERNAL "")
endblock()

# Each Debian package has a copy of the library, so that it can be installed and upgraded alone.
function(hive_install_programs package)
  set(folder ${CMAKE_INSTALL_LIBDIR}/${package})
  cmake_path(RELATIVE_PATH folder BASE_DIRECTORY ${CMAKE_INSTALL_BINDIR} OUTPUT_VARIABLE from_programs)
  # The build folder gets the same layout. Otherwise CMake pads its search path with colons, which mean the current folder.
  set_target_properties(${ARGN} PROPERTIES INSTALL_RPATH $ORIGIN/${from_programs} INSTALL_RPATH_USE_LINK_PATH ON
                                           BUILD_WITH_INSTALL_RPATH ON)
  cmake_path(SET built NORMALIZE ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/${from_programs})
  file(MAKE_DIRECTORY ${built})
  file(CREATE_LINK ${HIVE_CXX_LIBRARY} ${built}/libstdc++.so.6 SYMBOLIC)
  foreach(program IN LISTS ARGN)
    # RPATH, unlike RUNPATH, comes before LD_LIBRARY_PATH, where a conda environment or a module may put an older library.
    target_link_options(${program} PRIVATE LINKER:--disable-new-dtags)
  endforeach()
  install(TARGETS ${ARGN} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT programs)
  install(FILES ${HIVE_CXX_LIBRARY} RENAME libstdc++.so.6 DESTINATION ${folder} COMPONENT programs)
endfunction()
hive_install_programs(hive-server hived)
hive_install_programs(hive-worker hive-worker)
hive_install_programs(hive-client hivectl hive-bench)
install(TARGETS hived hivectl hive-worker RUNTIME DESTINATION hive_orchestration_server/bin COMPONENT wheel EXCLUDE_FROM_ALL)
install(FILES deploy/hive.toml deploy/hived.service deploy/hive-worker@.service deploy/hive-worker-devices.service
  deploy/hive-backup.service deploy/hive-backup.timer DESTINATION ${CMAKE_INSTALL_DATADIR}/hive COMPONENT programs)
install(DIRECTORY deploy/prometheus deploy/grafana DESTINATION ${CMAKE_INSTALL_DATADIR}/hive COMPONENT programs)
install(FILES LICENSE README.md DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT programs)
