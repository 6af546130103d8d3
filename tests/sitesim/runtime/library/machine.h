/*
 * machine.h - what a program learns about its host: cores, name and network interfaces.
 */
#ifndef TESTS_SITESIM_RUNTIME_LIBRARY_MACHINE_H
#define TESTS_SITESIM_RUNTIME_LIBRARY_MACHINE_H

struct ifconf;

/** Do what the ioctl SIOCGIFCONF does. */
void machine_list_interfaces(struct ifconf *list);

#endif
